//! An operation in a Jepsen-style history: an invocation paired with its completion.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::name::Name;
use crate::request::Outcome;

/// An operation that a workload reported, such as `add 7` or `read`.
///
/// `invoke_index` and `complete_index` are positions in the sequence of all invocations and
/// completions of a run. They order operations that have the same timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operation {
    /// The output stream that reported the operation: a client, a container, or one execution of a
    /// command in a container (`tests#3`).
    pub source: Name,
    /// The logical process within `source`. A process has at most one operation in flight.
    pub process: Name,
    /// The function: `read`, `write`, `add`, `txn`.
    pub f: Name,
    /// The `value` of the invocation.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub input: Value,
    /// The `value` of the completion, or null if there was none.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub output: Value,
    /// The key, queue or lock that the operation acts on, if the history has several.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub key: Value,
    /// The replica that the operation was sent to, if the workload reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Name>,
    /// Jepsen's `ok`, `fail` or `info`. An operation that never completed is indeterminate.
    pub outcome: Outcome,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Microseconds since the start of the run. For an operation that a client retried, this is
    /// the time of the first attempt.
    pub invoked_us: u64,
    pub invoke_index: u64,
    /// `None` if no completion was reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complete_index: Option<u64>,
    #[serde(default, skip_serializing_if = "OperationOwner::is_default")]
    pub owner: OperationOwner,
}

impl Operation {
    /// Returns the value that the operation writes: its input, or its output if the server chose
    /// the value.
    pub fn argument(&self) -> &Value {
        if self.input.is_null() && self.outcome == Outcome::Ok { &self.output } else { &self.input }
    }
}

/// The operating system process that performed an operation, and when it ended.
///
/// An end is the index of the first invocation or completion after it, or `None` for the end of the
/// run. The two bounds differ if the end is not known exactly, as on a real platform, or if the
/// process may have reported the operation on behalf of another one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationOwner {
    /// A number that is unique within the run. `None` for a client, and if the process is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earliest_end_index: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_end_index: Option<u64>,
}

impl OperationOwner {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// An edge in a cycle of dependencies between operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Dependency {
    /// Index into the record's `requests`.
    pub from: usize,
    /// Index into the record's `requests`.
    pub to: usize,
    /// `ww`, `wr`, `rw`, `process` or `realtime`.
    pub kind: String,
    /// The evidence for the edge: `read [1, 2] of key 4, before 3 was appended`.
    pub reason: String,
}

/// Returns true if two values of a field are equal as text or as numbers. An API may return `25` as `"25.00"`.
pub fn is_same_value(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| it.trim_matches('"'));
    one == other || one.parse::<f64>().is_ok_and(|number| other.parse() == Ok(number))
}
