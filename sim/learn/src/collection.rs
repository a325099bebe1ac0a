//! Verifies without faults that the items of a collection can be written and read back.

use std::time::Duration;

use crate::ApiTransport;
use crate::names::{is_in, words};
use crate::probe::{ApiProbe, ProbeResponse};
use crate::read_back::{ReadBack, WrittenItems};
use crate::step::RequestStep;

/// Keys in which an API that always responds with status 200 reports success.
const STATUS_KEYS: &str = "success ok code errcode errno statuscode";

/// The number of items to write, which exceeds common default page sizes.
pub(crate) const ITEM_COUNT: usize = 26;

/// How long items must remain in a collection. A queue or a cache is not a set.
pub(crate) const RETENTION: Duration = Duration::from_secs(70);

/// A collection whose writes were all read back exactly once.
pub(crate) struct VerifiedCollection {
    /// A unique name of letters, digits and `-`.
    pub(crate) name: String,
    pub(crate) login: Vec<RequestStep>,
    pub(crate) write: RequestStep,
    /// Text that the body of a successful write contains.
    pub(crate) confirmation: Option<String>,
    /// Whether a write is only queued: its status is 202.
    pub(crate) is_queued: bool,
    /// Whether a write has an idempotency key, so that a retry must not duplicate it.
    pub(crate) is_idempotent: bool,
    /// Whether a write hashes a password, which is slow.
    pub(crate) is_slow: bool,
    pub(crate) read_back: ReadBack,
    /// How long a write took to appear in a read.
    pub(crate) lag: Duration,
    pub(crate) items: WrittenItems,
}

pub(crate) async fn read_in_new_session(
    collection: &VerifiedCollection,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<(), String> {
    let mut session = probe.log_in(&collection.login).await?;
    collection.read_back.verify(&collection.items, &mut session, probe).await.map(drop)
}

/// Writes an item just after a read has filled any cache, and returns how long it takes to appear.
pub(crate) async fn measure_lag(
    write: &RequestStep,
    login: &[RequestStep],
    read_back: &ReadBack,
    items: &mut WrittenItems,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<Duration, String> {
    let mut session = probe.log_in(login).await?;
    let response = probe.send(write, &mut session).await;
    if !response.is_success() {
        return Err(format!("write {}: {}", items.responses.len() + 1, response.describe(write)));
    }
    items.responses.push(response);
    let mut lag = Duration::ZERO;
    let mut result = read_back.verify(items, &mut session, probe).await;
    for pause in [1, 4, 10, 16, 30, 60].map(Duration::from_secs) {
        if result.is_ok() || !probe.wait(pause).await {
            break;
        }
        lag += pause;
        if pause.as_secs() > 10 {
            session = probe.log_in(login).await?;
        }
        result = read_back.verify(items, &mut session, probe).await;
    }
    result.map(|_| lag).map_err(|reason| format!("{} s after a write, {reason}", lag.as_secs()))
}

/// Returns text that is in every successful response and is unlikely to be in an error: a status
/// field, the item's marker, or the key of its id.
pub(crate) fn confirmation(items: &WrittenItems, marker: &str) -> Option<String> {
    let first = &items.responses[0];
    let fields = first.json.as_object().into_iter().flatten();
    let statuses = fields.filter(|(key, value)| match words(key).concat().as_str() {
        "status" | "result" | "message" | "msg" => {
            value.as_str().is_some_and(|it| is_in("ok success created", &it.to_lowercase()))
        }
        key => is_in(STATUS_KEYS, key) && (value.is_boolean() || value.is_number()),
    });
    let mut candidates = Vec::new();
    for (key, value) in statuses {
        for (space, end) in [("", ","), (" ", ","), ("", "}"), (" ", "}"), (" ", "\n")] {
            candidates.push(format!("\"{key}\":{space}{value}{end}"));
        }
    }
    candidates.extend([marker, "\"id\"", "\"_id\""].map(str::to_owned));
    candidates.into_iter().find(|text| {
        let is_in = |response: &ProbeResponse| {
            response.text.contains(&crate::probe::fill_generated(text, response.id))
        };
        text != "${id}" && items.responses.iter().all(is_in)
    })
}
