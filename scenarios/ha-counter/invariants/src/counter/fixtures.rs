//! Builders of counter requests for tests.

pub(crate) use squall_check::fixtures::*;
use squall_record::RequestRecord;

/// Returns an increment that responds with `value` after one millisecond.
pub(crate) fn increment(at_s: u64, value: i64) -> RequestRecord {
    RequestRecord { client: "increments".into(), ..read(at_s, value) }
}

pub(crate) fn fetch(at_s: u64, value: i64) -> RequestRecord {
    RequestRecord { client: "fetches".into(), ..read(at_s, value) }
}
