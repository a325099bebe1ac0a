//! Extracts the increments and reads of a counter from a run record. Out of scope: failure
//! messages.

#[cfg(test)]
mod tests;
pub(crate) mod violations;

use std::collections::BTreeSet;

use squall_check::targets::NEVER;
use squall_record::{Outcome, RunRecord};

use crate::{Counting, Start};

/// An increment that may have been applied, or a successful read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CounterOperation {
    /// Index of the request in the run record.
    pub(crate) index: usize,
    pub(crate) is_read: bool,
    /// The value in the response. Always present for reads.
    pub(crate) value: Option<i64>,
    pub(crate) from_us: u64,
    /// Time of the response; [`NEVER`] if the outcome is indeterminate.
    pub(crate) to_us: u64,
}

pub(crate) struct CounterHistory {
    /// Initial value of the counter.
    pub(crate) from: i64,
    pub(crate) operations: Vec<CounterOperation>,
}

impl CounterHistory {
    /// Builds the history from the counter's clients. The error explains why the check is
    /// inconclusive.
    pub(crate) fn from_record(record: &RunRecord, counting: &Counting) -> Result<Self, String> {
        let samples = record.requests.iter().enumerate();
        let operations = samples.filter_map(|(place, sample)| {
            let client = sample.client.as_str();
            let is_read = client != &*counting.increments;
            let is_over = sample.classify() == Outcome::Ok;
            let is_meant = if is_read {
                client == &*counting.reads && is_over && sample.value.is_some()
            } else {
                sample.classify() != Outcome::Failed
            };
            is_meant.then(|| CounterOperation {
                index: place,
                is_read,
                value: sample.value.filter(|_| is_over),
                from_us: sample.sent_us,
                to_us: if is_over { sample.ended_us() } else { NEVER },
            })
        });
        let operations: Vec<CounterOperation> = operations.collect();
        let from = match counting.from {
            Start::At(from) => Some(from),
            Start::FirstRead => first_read(&operations),
        };
        let from = from.ok_or("no read completed before the first increment was sent")?;
        Ok(Self { from, operations })
    }

    /// Returns the numbers of acknowledged and of indeterminate increments sent by `until_us`.
    pub(crate) fn increments(&self, until_us: u64) -> (i64, i64) {
        let sent = self.operations.iter().filter(|one| !one.is_read && one.from_us <= until_us);
        let unknown = sent.clone().filter(|one| one.to_us == NEVER).count();
        ((sent.count() - unknown) as i64, unknown as i64)
    }

    /// Returns the number of increments that returned the same value as an earlier one.
    pub(crate) fn doubled(&self) -> usize {
        let increments = self.operations.iter().filter(|one| !one.is_read);
        let values = increments.filter_map(|one| one.value);
        values.clone().count() - values.collect::<BTreeSet<_>>().len()
    }
}

/// Returns the value of a read that completed before the first increment was sent.
fn first_read(operations: &[CounterOperation]) -> Option<i64> {
    let increments = operations.iter().filter(|one| !one.is_read);
    let first_us = increments.map(|one| one.from_us).min()?;
    operations.iter().find(|one| one.is_read && one.to_us < first_us)?.value
}
