//! The size of a failure: the longest time between a fault and a request that the failure affected.
//!
//! A count of lost writes would depend on the load and on the number of faults. This time does not.

use std::time::Duration;

use squall_record::{AnomalyKind, FailedCheck, Invariant, Outcome, RequestRecord, RunRecord};
use squall_scenario::file::FailureSize;

/// The time of a fault determines how much of a flush interval it loses, so one run can show a small part of it.
const BOUND_MIN: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub(crate) reach: Duration,
    /// True if even the first write is lost, so that `reach` grows with the duration of the run.
    pub(crate) is_total: bool,
}

/// Returns the size to save for a failed check.
pub fn measure_size(record: &RunRecord, check: &FailedCheck) -> FailureSize {
    FailureSize(Size::of(record, check).filter(|it| !it.is_total).map(|it| it.reach))
}

impl Size {
    /// Returns `None` if the failure has no size.
    pub(crate) fn of(record: &RunRecord, check: &FailedCheck) -> Option<Self> {
        let reach = reach(record, check)?;
        let is_total = results(record, check).any(|it| has_lost_first_write(record, it));
        Some(Self { reach, is_total: is_total && reach >= BOUND_MIN })
    }

    /// Returns true if the acceptance of a finding with the size `saved` covers it.
    pub(crate) fn is_within(self, saved: Option<FailureSize>) -> bool {
        let saved = saved.map_or(Duration::ZERO, |it| it.0.unwrap_or(Duration::MAX));
        // A total loss would be larger in a longer run, so it has no tolerance.
        self.reach <= if self.is_total { saved } else { saved.saturating_mul(2).max(BOUND_MIN) }
    }
}

/// Returns how far a failure reaches, or `None` if there is no fault or it concerns no request.
fn reach(record: &RunRecord, check: &FailedCheck) -> Option<Duration> {
    // The system has recovered from the earlier experiments.
    let start_us = record.summary.experiments.last().map_or(0, |it| it.from_us);
    let mut faults = record.fault_intervals();
    faults.retain(|fault| fault.from_us >= start_us);

    let distance_us = |request: &RequestRecord| {
        let each = faults.iter().map(|fault| {
            let before = fault.from_us.saturating_sub(request.ended_us());
            before.max(request.sent_us.saturating_sub(fault.end_us()))
        });
        each.min()
    };
    let reach_us = affected(record, check, start_us).into_iter().filter_map(distance_us).max()?;
    Some(Duration::from_millis(reach_us.div_ceil(100_000) * 100))
}

/// Returns the writes of a check's anomalies, or else the failed requests of its phase or of the clients that it blames.
fn affected<'a>(
    record: &'a RunRecord,
    check: &FailedCheck,
    start_us: u64,
) -> Vec<&'a RequestRecord> {
    let request = |index: &usize| record.requests.get(*index);
    let phases = record.summary.phases.iter().filter(|it| check.phase.as_ref() == Some(&it.name));
    let in_phase = phases.flat_map(|phase| record.phase_requests(phase)).map(|(_, it)| it);
    let mut all = Vec::from_iter(in_phase.filter(|it| it.has_failed()));

    for result in results(record, check) {
        let writes = result.anomalies.iter().flat_map(|it| &it.writes);
        all.extend(writes.chain(&oldest_lost_write(record, result)).filter_map(request));
        let blamed =
            result.blames.iter().filter(|_| result.anomalies.is_empty()).filter_map(request);
        let clients = Vec::from_iter(blamed.filter(|it| it.has_failed()).map(|it| &it.client));
        let failed = record.requests.iter().filter(|it| it.has_failed() && it.sent_us >= start_us);
        all.extend(failed.filter(|it| clients.contains(&&it.client)));
    }
    all
}

fn results<'a>(record: &'a RunRecord, check: &FailedCheck) -> impl Iterator<Item = &'a Invariant> {
    let failed = record.summary.invariants.iter().filter(|it| it.passed == Some(false));
    failed.filter(|it| check.phase.is_none() && it.name == check.what)
}

/// Returns the index of the oldest acknowledged write that a history checker has found to be lost.
fn oldest_lost_write(record: &RunRecord, result: &Invariant) -> Option<usize> {
    // The first violation has a write and a read, or for a counter only a read.
    let first = result.blames.iter().min();
    result.anomalies.iter().find_map(|anomaly| match anomaly.kind {
        AnomalyKind::Lost => anomaly.writes.iter().min().or(first).copied(),
        AnomalyKind::LowRead => oldest_lost_increment(record, record.requests.get(*first?)?),
        _ => None,
    })
}

/// Increments cannot be told apart, so a read is taken to lack the last ones before the preceding fault.
fn oldest_lost_increment(record: &RunRecord, low: &RequestRecord) -> Option<usize> {
    let read = low.operation.as_ref()?;
    let increments = record.requests.iter().enumerate().filter_map(|(index, request)| {
        let add = request.operation.as_ref().filter(|it| it.f != read.f && it.key == read.key)?;
        let is_due = add.outcome == Outcome::Ok && request.ended_us() <= low.sent_us;
        is_due.then(|| (index, request.sent_us, add.input.as_i64().unwrap_or(1)))
    });
    let sum = increments.clone().fold(0_i64, |sum, (.., amount)| sum.saturating_add(amount));
    let mut missing = sum.saturating_sub(read.output.as_i64()?);

    let fault_us = record.fault_intervals().iter().rfind(|it| it.from_us <= low.sent_us)?.from_us;
    let earlier = increments.rev().filter(|(_, sent_us, _)| *sent_us <= fault_us);
    let lost = earlier.take_while(|(.., amount)| {
        let is_lost = missing > 0;
        missing = missing.saturating_sub(*amount);
        is_lost
    });
    lost.last().map(|(index, ..)| index)
}

/// Returns true if the oldest lost write is the first of its client, and no other client wrote much earlier.
fn has_lost_first_write(record: &RunRecord, result: &Invariant) -> bool {
    let oldest = oldest_lost_write(record, result);
    let Some([earlier @ .., oldest]) = oldest.and_then(|index| record.requests.get(..=index))
    else {
        return false;
    };
    let function = |request: &RequestRecord| request.operation.as_ref().map(|it| it.f.clone());
    let mut writes = earlier.iter().filter(|it| it.is_ok() && function(it) == function(oldest));
    let age =
        |write: &RequestRecord| Duration::from_micros(oldest.sent_us.saturating_sub(write.sent_us));
    writes.all(|it| it.client != oldest.client && age(it) < BOUND_MIN)
}

#[cfg(test)]
mod tests;
