//! What the trace of a lost, duplicated or unfinished value shows.

use std::fmt;
use std::ops::Range;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{AnomalyKind, Name, RequestTrace};

/// The path of one value of an anomaly. Times are microseconds since the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ValueTrace {
    pub kind: AnomalyKind,
    /// The request that wrote the value, as an index into the record's `requests`.
    pub write: usize,
    pub cause: ValueCause,
    /// The time of the event that `cause` states.
    pub at_us: u64,
    /// From the last correct write to the first wrong read.
    pub period_us: Range<u64>,
    /// The events that show `cause`, with their times.
    pub evidence: Vec<(u64, String)>,
    /// What limits the trace, such as a hop on which values are not visible.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The setting that prevents the event of `cause`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The messages and file writes that contain the value.
    pub trace: RequestTrace,
}

/// The recorded event that a trace ends with. Names are those of services. `Display` states the event, and
/// does not name a faulty service: a correct datastore can be the last to have a value.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum ValueCause {
    /// The service sent another value on in a request, and not this one.
    NotSent { service: Name },
    /// `to` never read the message with the value, or only other values went there in responses.
    NotReceived { from: Name, to: Name },
    /// The process that had the value exited, and none of its file writes contained it.
    NotStored { service: Name },
    /// A power loss discarded changes to a file that contained the value.
    Discarded { service: Name },
    /// The container whose file contained the value was replaced, and no earlier value remains.
    Replaced { service: Name },
    /// A concurrent request wrote earlier values again, without this one.
    Overwritten { service: Name },
    /// `from` sent the value in more requests than it sent another value.
    Resent { from: Name, to: Name },
    /// `from` sent the value in more responses than it sent another value.
    Redelivered { from: Name, to: Name },
    /// During a transfer, a call reached `to` without a response, and `from` made a similar one.
    RepeatedCall { from: Name, to: Name },
    /// A transfer failed, although one of its calls had reached `to`.
    FailedAfterCall { from: Name, to: Name },
    /// None of the above was observed for an unfinished item.
    LastSent { from: Name, to: Name },
    /// None of the above was observed for a lost value.
    LastSeen { service: Name },
    /// The statement of a migrated record, which has it only as text.
    Described { text: String },
    /// [`ValueTrace::notes`] has the reason.
    #[default]
    Untraceable,
}

impl ValueCause {
    /// Returns true if it is an event that other values did not have, and not only the end of the trace.
    pub fn is_specific(&self) -> bool {
        !matches!(self, Self::LastSent { .. } | Self::LastSeen { .. } | Self::Untraceable)
    }
}

impl fmt::Display for ValueCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use ValueCause::*;
        match self {
            NotSent { service } => write!(f, "{service} received a write, and never forwarded it"),
            NotReceived { from, to } => write!(f, "a write reached {from}, but never reached {to}"),
            NotStored { service } => {
                write!(f, "{service} stopped before a write appeared in any of its files")
            }
            Discarded { service } => {
                write!(f, "a power loss discarded unsynced changes to a file of {service}")
            }
            Replaced { service } => {
                write!(f, "no write survived the replacement of the container of {service}")
            }
            Overwritten { service } => {
                write!(
                    f,
                    "a concurrent request stored the values in {service} again, and omitted one"
                )
            }
            Resent { from, to } => write!(f, "{from} sent the same write again, to {to}"),
            Redelivered { from, to } => write!(f, "{to} received the same item again, from {from}"),
            RepeatedCall { from, to } => {
                write!(
                    f,
                    "the total is wrong, and {from} called {to} again after it got no response"
                )
            }
            FailedAfterCall { from, to } => {
                write!(f, "the total is wrong, and a transfer failed after {from} had called {to}")
            }
            LastSent { from, to } => {
                write!(f, "an unfinished item was last sent from {from} to {to}")
            }
            LastSeen { service } => write!(f, "a missing write was last seen in {service}"),
            Described { text } => f.write_str(text),
            Untraceable => f.write_str("the values cannot be traced"),
        }
    }
}
