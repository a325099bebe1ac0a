//! The workload's JSON log format, which the `postgres/` invariants parse.
//!
//! | `op` | meaning |
//! |---|---|
//! | `start` | the process started; `run` identifies its rows and `members` lists the servers |
//! | `write` | `member` acknowledged row `n` (`ok` is true), or the outcome is indeterminate (`ok` is null) |
//! | `state` | the member's observed role (`is`) changed to `primary`, `standby` or `away` |
//! | `kept` | rows found by the final read, as inclusive `ranges`; `read` is the attempt number |
//! | `final` | whether the final read succeeded (`ok`), in attempt `read`, on this `timeline` |
//!
//! An acknowledged write has a `timeline` and an `lsn`. The LSN lies after the row and before the
//! commit record, so it is a lower bound for the end of the transaction. `began_us` and `ended_us`
//! are monotonic microseconds since the process started. Rejected writes are not logged, because a
//! standby rejects every write.

use serde::Serialize;

#[derive(Debug, Serialize)]
#[serde(tag = "op", rename_all = "lowercase")]
pub(crate) enum WorkloadEvent<'a> {
    Start {
        run: &'a str,
        members: Vec<&'a str>,
    },
    Write {
        n: u64,
        ok: Option<bool>,
        member: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        timeline: Option<u32>,
        #[serde(skip_serializing_if = "Option::is_none")]
        lsn: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<String>,
    },
    State {
        member: &'a str,
        is: MemberRole,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<String>,
    },
    Kept {
        read: u32,
        ranges: &'a [(u64, u64)],
    },
    Final {
        ok: bool,
        read: u32,
        #[serde(skip_serializing_if = "Option::is_none")]
        member: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        timeline: Option<u32>,
        rows: u64,
    },
}

/// A member's role, as observed by this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum MemberRole {
    Primary,
    /// The member rejects writes as read-only.
    Standby,
    /// The member is unreachable or returns another error.
    Away,
}

#[derive(Serialize)]
pub(crate) struct WorkloadLogLine<'a> {
    pub(crate) pg_witness: u8,
    #[serde(flatten)]
    pub(crate) what: &'a WorkloadEvent<'a>,
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
}

pub(crate) fn truncate_message(text: &str) -> String {
    text[..text.floor_char_boundary(160)].to_owned()
}
