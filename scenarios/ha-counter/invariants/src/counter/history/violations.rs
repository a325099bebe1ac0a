//! A linearizability checker for counter histories.
//!
//! No search is needed, because the returned values define the order: each increment is followed by
//! the reads of its value. That order respects real time if and only if no operation was sent after
//! a later one in the order had completed.
//!
//! An unreturned value below an observed one must come from an increment without a value: either
//! acknowledged without one, or indeterminate. That increment must have started before any later
//! operation in the order completed, and must not have completed before any earlier one started. So
//! the missing values are assigned greedily in ascending order, each to the started increment that
//! completes first. (By an exchange argument this is optimal.) An acknowledged increment that gets
//! no value is ordered last, unless it completed too early for that.

use std::collections::BTreeSet;

use squall_check::targets::NEVER;

use super::{CounterHistory, CounterOperation};

/// A linearizability violation. Operations are identified by their index in the run record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CounterViolation {
    /// Several increments returned the same value.
    Twice { value: i64, increments: Vec<usize> },
    /// An increment returned at most the initial value, or a read returned less.
    TooLow { operation: usize },
    /// By value, `before` precedes `after`, but it was sent after `after` had completed.
    AgainstTime { before: usize, after: usize },
    /// No increment returned these values, and too few increments without a value had started when
    /// `seen_by` observed them.
    Unexplained { first: i64, last: i64, seen_by: usize },
    /// An acknowledged increment without a value is not counted by a later operation.
    Uncounted { increment: usize, by: usize },
}

type Known = (i64, CounterOperation);

impl CounterHistory {
    /// Returns all violations, ordered by when they became detectable. Empty if and only if the
    /// history is linearizable.
    pub(crate) fn violations(&self) -> Vec<CounterViolation> {
        let all = self.operations.iter();
        let known = all.clone().filter_map(|one| Some((one.value?, *one)));
        let mut known: Vec<Known> = known.collect();
        known.sort_by_key(|(value, one)| (*value, one.is_read, one.to_us, one.index));
        let mut silent: Vec<_> = all.filter(|one| one.value.is_none()).collect();
        silent.sort_by_key(|one| one.from_us);
        let is_too_low =
            |(value, one): &Known| *value < self.from || *value == self.from && !one.is_read;
        let (low, order): (Vec<Known>, Vec<Known>) = known.into_iter().partition(is_too_low);
        let low = low.into_iter();
        let low =
            low.map(|(_, one)| (one.to_us, CounterViolation::TooLow { operation: one.index }));
        let mut violations: Vec<(u64, CounterViolation)> = low.collect();
        let is_alike = |a: &Known, b: &Known| (a.0, a.1.is_read) == (b.0, b.1.is_read);
        let groups: Vec<&[Known]> = order.chunk_by(is_alike).collect();
        let first_ends = check_real_time_order(&groups, &mut violations);
        self.explain(&groups, &first_ends, &silent, &mut violations);
        violations.sort_by_key(|(at_us, _)| *at_us);
        violations.into_iter().map(|(_, flaw)| flaw).collect()
    }

    /// Assigns an increment to each unreturned value, and a position to each acknowledged increment
    /// without a value.
    fn explain(
        &self,
        groups: &[&[Known]],
        first_ends: &[CounterOperation],
        silent: &[&CounterOperation],
        violations: &mut Vec<(u64, CounterViolation)>,
    ) {
        let mut silent = silent.iter().peekable();
        // Started increments that have no value yet, ordered by completion time.
        let mut begun: BTreeSet<(u64, usize)> = BTreeSet::new();
        let (mut explained, mut latest) = (self.from, None::<CounterOperation>);
        for at in 0..=groups.len() {
            let seen_us = first_ends.get(at).map_or(NEVER, |one| one.to_us);
            while let Some(one) = silent.next_if(|one| one.from_us <= seen_us) {
                begun.insert((one.to_us, one.index));
            }
            if let Some(by) = latest {
                let later = begun.split_off(&(by.from_us, 0));
                let over = std::mem::replace(&mut begun, later).into_iter();
                violations.extend(over.map(|(_, increment)| {
                    (by.to_us, CounterViolation::Uncounted { increment, by: by.index })
                }));
            }
            let Some([(value, one), ..]) = groups.get(at) else { continue };
            // An increment accounts for its own value; a read does not.
            let last = if one.is_read { *value } else { value.saturating_sub(1) };
            let missing = last.saturating_sub(explained).max(0);
            explained = *value;
            let found = (0..missing).map_while(|_| begun.pop_first()).count() as i64;
            if found < missing {
                let (first, seen_by) = (last - missing + found + 1, first_ends[at].index);
                violations.push((seen_us, CounterViolation::Unexplained { first, last, seen_by }));
            }
            let group = groups[at].iter().map(|(_, one)| *one);
            latest = latest.into_iter().chain(group).max_by_key(|one| one.from_us);
        }
    }
}

/// Records duplicate values and real-time order violations. Returns, for each group, the operation
/// that completes first in that group or any later one.
fn check_real_time_order(
    groups: &[&[Known]],
    violations: &mut Vec<(u64, CounterViolation)>,
) -> Vec<CounterOperation> {
    let mut first_ends: Vec<CounterOperation> = Vec::new();
    for group in groups.iter().rev() {
        if let [(value, one), (_, second), ..] = group
            && !one.is_read
        {
            let increments = group.iter().map(|(_, one)| one.index).collect();
            violations.push((second.to_us, CounterViolation::Twice { value: *value, increments }));
        }
        let after = first_ends.last().copied();
        let group = group.iter().map(|(_, one)| *one);
        for one in group.clone() {
            if let Some(after) = after.filter(|after| after.to_us < one.from_us) {
                let (before, after) = (one.index, after.index);
                violations.push((one.to_us, CounterViolation::AgainstTime { before, after }));
            }
        }
        first_ends.extend(group.chain(after).min_by_key(|one| one.to_us));
    }
    first_ends.reverse();
    first_ends
}
