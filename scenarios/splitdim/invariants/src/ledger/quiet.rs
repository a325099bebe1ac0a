//! Quiescent intervals: no transfer is in flight, and every indeterminate transfer has had its
//! settle time.

use squall_record::{Outcome, RequestRecord, RunRecord};

use crate::Accounts;

/// An interval in which no transfer can change a balance, in microseconds since the start of the
/// run.
pub(crate) struct QuietInterval {
    from_us: u64,
    to_us: u64,
}

/// Returns the quiescent intervals after the first transfer, or none if there was no transfer.
pub(crate) fn intervals(record: &RunRecord, accounts: &Accounts) -> Vec<QuietInterval> {
    let settle_us = squall_check::us(accounts.settle);
    let mut stretches = Vec::new();
    let mut from_us = None;
    for transfer in squall_check::requests::client_requests(record, &accounts.transfers) {
        if let Some(from_us) = from_us.filter(|from_us| *from_us < transfer.sent_us) {
            let to_us = transfer.sent_us;
            stretches.push(QuietInterval { from_us, to_us });
        }
        let over_us = match transfer.classify() {
            Outcome::Indeterminate => transfer.ended_us().saturating_add(settle_us),
            Outcome::Ok | Outcome::Failed => transfer.ended_us(),
        };
        from_us = from_us.max(Some(over_us));
    }
    stretches.extend(from_us.map(|from_us| QuietInterval { from_us, to_us: u64::MAX }));
    stretches
}

/// Returns the index of the interval that contains the whole read.
pub(crate) fn at(stretches: &[QuietInterval], read: &RequestRecord) -> Option<usize> {
    let after = stretches.partition_point(|stretch| stretch.from_us <= read.sent_us);
    let last = after.checked_sub(1)?;
    (read.ended_us() <= stretches[last].to_us).then_some(last)
}
