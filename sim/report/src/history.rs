//! Exports a run as a Jepsen-style history: one invocation and one completion per request.
//!
//! The format follows <https://github.com/jepsen-io/history> ("Operations"). A completion is `ok`,
//! `fail` (definitely no effect) or `info` (indeterminate), as classified by
//! [`squall_record::Outcome`]. A process has at most one operation in flight and is never reused
//! after `info`, because that request may still take effect.
//!
//! | module | contents |
//! |---|---|
//! | here | the operations, their order and their process numbers |
//! | [`edn`] | EDN output |
//! | [`draw`] | a timeline diagram of part of a history |
//!
//! Out of scope: nemesis operations (only the diagram shows faults), and checking the history.

pub mod draw;
pub mod edn;

use std::collections::BTreeSet;
use std::io::{self, Write};

use serde::{Serialize, Serializer};
use serde_json::Value;
use squall_record::{HttpResult, Name, Outcome, RequestRecord};

/// One entry of a history. Serializes to a JSON object with the keys in this order.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct HistoryEntry<'a> {
    /// The logical process, which has at most one operation in flight.
    pub process: usize,
    /// Whether this is an invocation, or which kind of completion.
    #[serde(rename = "type", serialize_with = "serialize_kind")]
    pub kind: EntryKind,
    /// The name of the client that sent the request, used as Jepsen's `:f` (function) field.
    pub f: &'a str,
    /// The request payload, parsed as JSON if possible. For `ok`, the response, if it was recorded.
    pub value: Value,
    /// Nanoseconds since the start of the run, with microsecond resolution.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// 0-based position in the history.
    pub index: usize,
    /// For `fail` and `info`: the HTTP status or the transport error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The `type` of a history entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    Invoke,
    Ok,
    Fail,
    /// The operation may or may not have taken effect, or may still do so.
    Info,
}

impl EntryKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Invoke => "invoke",
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }
}

fn serialize_kind<S: Serializer>(kind: &EntryKind, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(kind.as_str())
}

/// Returns the history of the given requests in time order.
///
/// Within one microsecond, invocations come before completions, so that such requests are
/// concurrent. A checker treats a completion before an invocation as a happens-before edge. The
/// record is too coarse to establish that, and a false edge could make a correct system fail the
/// check.
pub fn operations<'a>(samples: &[&'a RequestRecord]) -> impl Iterator<Item = HistoryEntry<'a>> {
    let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(samples.len() * 2);
    for (at, sample) in samples.iter().enumerate() {
        events.push((sample.sent_us, false, at));
        events.push((sample.ended_us(), true, at));
    }
    events.sort_unstable();
    let samples = samples.to_vec();
    // Idle process numbers. There are never more processes than requests.
    let mut free: BTreeSet<usize> = (0..samples.len()).collect();
    let mut doing = vec![0; samples.len()];
    let events = events.into_iter().enumerate();
    events.map(move |(index, (time_us, is_over, at))| {
        let sample = samples[at];
        let kind = match (is_over, sample.classify()) {
            (false, _) => EntryKind::Invoke,
            (true, Outcome::Ok) => EntryKind::Ok,
            (true, Outcome::Failed) => EntryKind::Fail,
            (true, Outcome::Indeterminate) => EntryKind::Info,
        };
        match kind {
            EntryKind::Invoke => doing[at] = free.pop_first().unwrap_or_default(),
            EntryKind::Ok | EntryKind::Fail => drop(free.insert(doing[at])),
            EntryKind::Info => {}
        }
        HistoryEntry {
            process: doing[at],
            kind,
            f: sample.client.as_str(),
            value: value(sample, kind),
            time_ns: time_us.saturating_mul(1000),
            index,
            error: matches!(kind, EntryKind::Fail | EntryKind::Info).then(|| error(sample.outcome)),
        }
    })
}

/// Writes a history as JSON Lines.
pub fn write_json_lines<'a>(
    operations: impl Iterator<Item = HistoryEntry<'a>>,
    out: &mut impl Write,
) -> io::Result<()> {
    for operation in operations {
        serde_json::to_writer(&mut *out, &operation)?;
        out.write_all(b"\n")?;
    }
    Ok(())
}

/// Returns an entry's `value`: the response if known, otherwise the request payload.
fn value(sample: &RequestRecord, kind: EntryKind) -> Value {
    let answer = match (kind, &sample.body, sample.value) {
        (EntryKind::Ok, Some(body), _) => Some(json_or_text(body)),
        (EntryKind::Ok, None, Some(number)) => Some(number.into()),
        _ => None,
    };
    let sent = || sample.request.as_ref().map(json_or_text);
    answer.or_else(sent).unwrap_or(Value::Null)
}

fn json_or_text(text: &Name) -> Value {
    let json = serde_json::from_str(text.as_str());
    json.unwrap_or_else(|_| Value::from(text.as_str()))
}

fn error(outcome: HttpResult) -> String {
    match outcome {
        HttpResult::Status(status) => format!("status {status}"),
        HttpResult::Failure(failure) => failure.to_string(),
    }
}
