//! Decides whether a limit on the length of a read explains the writes that it lacks.
//!
//! A list that has reached its limit and one whose consumer has stopped both cease to grow. Only a longer read
//! distinguishes them. If the run has none, a control without faults and with more writes provides it.

use squall_record::{Invariant, Summary};

use super::{Control, Run};
use crate::history::set::{LAST_READ, LONGEST_READ, SetInvariant, WRITES, is_absence};
use crate::invariant::InvariantCheck;

/// The smallest difference between the numbers of writes of two controls.
const STEP_MIN: u32 = 32;

/// Returns the indices of the failed invariants whose final read may be truncated.
///
/// # Errors
///
/// Returns the control, if it is needed and has not run.
pub(super) fn find(run: &Run<'_>) -> Result<Vec<usize>, Control> {
    let summary = &run.record.summary;
    let mut unconfirmed = Vec::from_iter(sets(summary).enumerate());
    unconfirmed.retain(|(_, (_, result))| {
        result.metrics.contains_key(WRITES)
            && result.anomalies.first().is_some_and(|it| is_absence(it.kind))
            && metric(result, LAST_READ) == metric(result, LONGEST_READ)
    });
    let writes = unconfirmed.iter().map(|(_, (_, result))| metric(result, WRITES)).max();
    let Some(writes) = writes.filter(|_| summary.unsupported.is_empty()) else {
        return Ok(Vec::new());
    };

    let control =
        run.controls.writes.as_ref().ok_or(Control::Writes { count: more_than(writes) })?;
    unconfirmed.retain(|(position, (_, result))| {
        control
            .longest_reads
            .get(*position)
            .is_none_or(|length| *length <= metric(result, LAST_READ))
    });
    Ok(unconfirmed.into_iter().map(|(_, (index, _))| index).collect())
}

/// Returns the length of the longest read of each `set` invariant.
pub(super) fn longest_reads(summary: &Summary) -> Vec<u32> {
    sets(summary).map(|(_, result)| metric(result, LONGEST_READ)).collect()
}

pub(super) fn mark_inconclusive(result: &mut Invariant) {
    let detail = format!(
        "writes are missing from a read that may be truncated: no read returns more than {} items, even without faults",
        metric(result, LAST_READ)
    );
    *result = Invariant { name: result.name.clone(), detail, ..Invariant::default() };
}

fn sets(summary: &Summary) -> impl Iterator<Item = (usize, &Invariant)> {
    let all = summary.invariants.iter().enumerate();
    all.filter(|(_, it)| it.property.is_none() && it.name == SetInvariant::NAME)
}

fn metric(result: &Invariant, name: &str) -> u32 {
    result.metrics.get(name).map_or(0, |value| *value as u32)
}

/// Adds a margin for writes that fail, and rounds up so that similar runs share a control.
fn more_than(writes: u32) -> u32 {
    let count = writes + writes / 8 + 1;
    count.next_multiple_of(STEP_MIN.max(count.next_power_of_two() / 4))
}
