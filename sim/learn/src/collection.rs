//! Verifies without faults that the items of a collection can be written and read back.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_record::UncheckedRequest;

use crate::ApiTransport;
use crate::names::{is_idempotency_key, is_in, words};
use crate::probe::{ApiProbe, ProbeResponse, ProbeSession};
use crate::read_back::{MarkerPath, ReadBack, WrittenItems};
use crate::status::{self, FinalStatus};
use crate::step::RequestStep;

/// Keys in which an API that always responds with status 200 reports success.
const STATUS_KEYS: &str = "success ok code errcode errno statuscode";

/// Maximum number of collections that are tried, and that are used.
pub(crate) const TRIED_MAX: usize = 10;
const USED_MAX: usize = 4;

/// The reason for which an update or a delete is not checked.
pub(crate) const NOT_A_CREATION: &str =
    "it is an update or a delete, and no read shows its effect on a fresh item";

/// The number of items to write, which exceeds common default page sizes.
const ITEM_COUNT: usize = 26;

/// How long items must remain in a collection. A queue or a cache is not a set.
const RETENTION: Duration = Duration::from_secs(70);

/// The number of consecutive writes in one [`ProbeActivity::Sample`].
pub const WRITES_PER_SAMPLE: usize = 2;
const SAMPLE_COUNT: usize = 3;

/// The time in which the asynchronous work of a sample's writes can complete.
const SAMPLE_PAUSE: Duration = Duration::from_secs(2);

/// What the client is doing, so that an observer can attribute the traffic between services.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProbeActivity {
    Idle,
    /// Writes to the collection with this index, followed by a pause.
    Sample(usize),
    Other,
}

/// A collection whose writes were all read back exactly once.
pub(crate) struct VerifiedCollection {
    /// A unique name of letters, digits and `-`.
    pub(crate) name: String,
    /// The route of its example, or the name of its operation.
    pub(crate) route: String,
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
    pub(crate) status: Option<FinalStatus>,
    /// See [`status::returned_fields`].
    pub(crate) returned_fields: BTreeMap<String, String>,
    /// The reads at other entry points that return each marker at least once.
    pub(crate) deliveries: Vec<(RequestStep, MarkerPath)>,
}

impl VerifiedCollection {
    /// `lag` is the result of [`measure_lag`].
    pub(crate) fn new(
        name: String,
        login: Vec<RequestStep>,
        write: RequestStep,
        is_slow: bool,
        read_back: ReadBack,
        items: WrittenItems,
        lag: Duration,
    ) -> Self {
        Self {
            name,
            confirmation: confirmation(&items, &read_back.marker),
            is_queued: items.responses[0].status == 202,
            is_idempotent: write.headers.iter().any(|(name, _)| is_idempotency_key(name)),
            is_slow,
            login,
            write,
            read_back,
            lag,
            items,
            route: String::new(),
            status: None,
            returned_fields: BTreeMap::new(),
            deliveries: Vec::new(),
        }
    }
}

/// Writes items until there are enough to verify a read.
pub(crate) async fn fill(
    login: &[RequestStep],
    write: &RequestStep,
    is_slow: bool,
    items: &mut WrittenItems,
    session: &mut ProbeSession,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<(), String> {
    let count = if is_slow { 3 } else { ITEM_COUNT };
    while items.responses.len() < count {
        match probe.write(write, session).await {
            Ok(response) => items.responses.push(response),
            Err(_) if probe.last_status == 429 => break,
            Err(reason) => return Err(format!("write {}: {reason}", items.responses.len() + 1)),
        }
    }
    if probe.is_rate_limited && probe.wait(Duration::from_secs(61)).await {
        *session = open_session(login, write, probe).await?;
    }
    Ok(())
}

/// Adds a collection under a unique name.
pub(crate) fn push(verified: &mut Vec<VerifiedCollection>, mut collection: VerifiedCollection) {
    if verified.iter().any(|other| other.name == collection.name) {
        collection.name += &format!("-{}", verified.len());
    }
    verified.push(collection);
}

/// Returns why no further write is tried after `tried` others, of which some are `verified`.
pub(crate) fn limit(tried: usize, verified: usize, is_exclusive: bool) -> Option<String> {
    if is_exclusive && verified > 0 {
        Some("a second login would end the session of the write that is checked".to_owned())
    } else if verified >= USED_MAX {
        Some(format!("at most {USED_MAX} writes are checked"))
    } else {
        (tried >= TRIED_MAX).then(|| format!("at most {TRIED_MAX} writes are tried"))
    }
}

/// Returns the collections that retain their items, and adds the others to `unchecked`.
pub(crate) async fn retain(
    verified: Vec<VerifiedCollection>,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
    unchecked: &mut Vec<UncheckedRequest>,
) -> Vec<VerifiedCollection> {
    let mut early = Vec::new();
    for collection in &verified {
        let responses = collection.items.responses.iter().map(|it| it.json.clone());
        early.push(Vec::from_iter(responses.chain(status::read_items(collection, probe).await)));
    }

    if !verified.is_empty() {
        for activity in [ProbeActivity::Idle, ProbeActivity::Other] {
            tokio::time::sleep(RETENTION / 2).await;
            probe.transport.start_activity(activity);
        }
    }

    let mut retained = Vec::new();
    for (collection, early) in verified.into_iter().zip(early) {
        match read_in_new_session(&collection, probe).await {
            Ok(()) => {
                let settled = status::read_items(&collection, probe).await;
                let status = status::find(&early, &settled);
                let returned_fields = status::returned_fields(&collection.write.body, &settled);
                retained.push(VerifiedCollection { status, returned_fields, ..collection });
            }
            Err(reason) => unchecked.push(UncheckedRequest::new(
                collection.write.name(),
                format!("after {} s and another login, {reason}", RETENTION.as_secs()),
            )),
        }
    }

    let is_limited = probe.is_rate_limited;
    for (index, it) in retained.iter().enumerate().filter(|(_, it)| !it.is_slow && !is_limited) {
        let Ok(mut session) = probe.log_in(&it.login).await else { continue };
        for _ in 0..SAMPLE_COUNT {
            probe.transport.start_activity(ProbeActivity::Sample(index));
            for _ in 0..WRITES_PER_SAMPLE {
                // A failed write only reduces the calls that all samples have.
                let _ = probe.write(&it.write, &mut session).await;
            }
            tokio::time::sleep(SAMPLE_PAUSE).await;
        }
        probe.transport.start_activity(ProbeActivity::Other);
    }
    retained
}

/// Returns a session with all variables that a client has when it reads.
pub(crate) async fn open_session(
    login: &[RequestStep],
    write: &RequestStep,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<ProbeSession, String> {
    probe.log_in(&[login, write.preceding.as_slice()].concat()).await
}

async fn read_in_new_session(
    collection: &VerifiedCollection,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<(), String> {
    let mut session = open_session(&collection.login, &collection.write, probe).await?;
    collection.read_back.verify(&collection.items, &mut session, probe).await.map(drop)
}

/// Writes an item just after a read has filled any cache, and returns how long it takes to appear.
pub(crate) async fn measure_lag(
    write: &RequestStep,
    login: &[RequestStep],
    read_back: &ReadBack,
    items: &mut WrittenItems,
    session: &mut ProbeSession,
    probe: &mut ApiProbe<'_, impl ApiTransport>,
) -> Result<Duration, String> {
    let response = probe.write(write, session).await;
    let number = items.responses.len() + 1;
    items.responses.push(response.map_err(|reason| format!("write {number}: {reason}"))?);
    let mut lag = Duration::ZERO;
    let mut result = read_back.verify(items, session, probe).await;
    for pause in [1, 4, 10, 16, 30, 60].map(Duration::from_secs) {
        if result.is_ok() || !probe.wait(pause).await {
            break;
        }
        lag += pause;
        if pause.as_secs() > 10 {
            *session = open_session(login, write, probe).await?;
        }
        result = read_back.verify(items, session, probe).await;
    }
    result.map(|_| lag).map_err(|reason| format!("{} s after a write, {reason}", lag.as_secs()))
}

/// Returns text that is in every successful response and is unlikely to be in an error: a status
/// field, the item's marker, or the key of its id.
fn confirmation(items: &WrittenItems, marker: &str) -> Option<String> {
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
