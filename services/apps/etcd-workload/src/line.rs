//! The JSON log format, one line per operation. The `etcd/` invariants parse it.
//!
//! | `op` | meaning |
//! |---|---|
//! | `start` | process start: its id (`run`), and the initial keys (`kvs`) at `revision` |
//! | `put` | a write; has `lease` if the key is attached to one |
//! | `cas` | a transaction: if the key's `mod` is `if_mod`, put (`applied`), else get (`found`, `mod`) |
//! | `get` | a read; `mod` is 0 if the key is absent |
//! | `watch` | a watch started or resumed at revision `from` |
//! | `event` | a watch event; has `delete` if the key was deleted |
//! | `grant`, `keepalive` | lease operations |
//! | `final` | a linearizable read of all keys after the last write |
//! | `end` | the workload finished; `ok` if the watch reached `revision` |
//!
//! `ok` is true if the operation succeeded, false if it definitely failed, and null if it is
//! indeterminate. Times are monotonic microseconds since process start.

use serde::Serialize;

/// A key in a range response: name, value, modification revision and version.
pub(crate) type RangedKey = (String, String, i64, i64);

#[derive(Debug, Default, Serialize)]
pub(crate) struct OperationRecord {
    pub(crate) op: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) if_mod: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) applied: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) found: Option<String>,
    #[serde(rename = "mod", skip_serializing_if = "Option::is_none")]
    pub(crate) modified: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<i64>,
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) serializable: bool,
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) delete: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lease: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ttl_s: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) from: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) kvs: Option<Vec<RangedKey>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) revision: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
}

impl OperationRecord {
    pub(crate) fn new(op: &'static str) -> Self {
        Self { op, ..Self::default() }
    }
}

fn is_false(value: &bool) -> bool {
    !value
}

/// A log line: an operation record plus the fields common to all operations.
#[derive(Serialize)]
pub(crate) struct LogLine<'a> {
    pub(crate) witness: u8,
    #[serde(flatten)]
    pub(crate) line: &'a OperationRecord,
    pub(crate) ok: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) member: Option<&'a str>,
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
}
