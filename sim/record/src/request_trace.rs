//! The path of one request or value through the system.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::name::Name;

/// The messages, notes and faults that belong to one request. Hosts are indices into `hosts`; times
/// are microseconds since the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RequestTrace {
    /// An explanation of the request's outcome.
    pub why: String,
    /// The hosts involved, in the order that the request reached them, starting with the client.
    pub hosts: Vec<Name>,
    /// The messages exchanged for this request, in send order.
    pub messages: Vec<Message>,
    /// Host-local events, in time order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<TraceNote>,
    /// The faults that affected the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultHit>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Message {
    pub from: usize,
    pub to: usize,
    pub sent_us: u64,
    /// Arrival time, or `None` if the message was lost.
    pub arrived_us: Option<u64>,
    /// A short description: `GET /data`, `HTTP 502`, `SYN`.
    pub what: String,
    /// Whether the message is a TCP retransmission.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_repeated: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TraceNote {
    pub host: usize,
    pub at_us: u64,
    /// A short description: `connect timed out`, `killed`.
    pub what: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FaultHit {
    /// A description of the fault: `killed`, `loses 30% of its packets`.
    pub what: String,
    /// The hosts on the request's path that have the fault; both ends for a link fault.
    pub hosts: Vec<usize>,
    pub from_us: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_us: Option<u64>,
}
