//! Indexes the adds and reads of one set by element and by node.

use std::collections::BTreeMap;

use serde_json::Value;
use squall_record::Outcome;

use crate::Entry;
use crate::budget::Budget;
use crate::values::{Interner, VALUE_BYTES};

/// The number of lagging elements that are needed to estimate a typical lag.
const MIN_SAMPLES: usize = 10;

/// The operations on one key.
#[derive(Default)]
pub(super) struct SetIndex<'a> {
    pub(super) adds: Vec<Entry<'a>>,
    /// The number of indeterminate adds whose element the server would have chosen.
    pub(super) unnamed_adds: usize,
    pub(super) elements: Vec<Element<'a>>,
    pub(super) replicas: Vec<Replica<'a>>,
    ids: Interner<'a>,
}

/// A value that was added or read.
pub(super) struct Element<'a> {
    id: usize,
    pub(super) value: &'a Value,
    /// The first add, with any outcome.
    pub(super) add: Option<Entry<'a>>,
    /// The successful add that completed first.
    pub(super) acknowledged: Option<Entry<'a>>,
    /// The number of adds that did not fail.
    pub(super) possible_adds: usize,
    /// The number of retries of those adds that may have had an effect too.
    pub(super) retries: usize,
    /// The number of occurrences in a read that completed before the first add.
    pub(super) initial_count: usize,
    /// The read that contains the element and completed first.
    first_read: Option<Entry<'a>>,
}

/// The successful reads of one node.
pub(super) struct Replica<'a> {
    /// In invocation order. Never empty.
    pub(super) reads: Vec<Entry<'a>>,
    /// The median time between reads.
    pub(super) median_interval_us: u64,
    /// Indexed by element id.
    presence: Vec<Option<Presence>>,
}

impl<'a> SetIndex<'a> {
    /// Indexes `entries`. Other sets already use `used_bytes`.
    pub(super) fn new(
        entries: &[Entry<'a>],
        budget: &mut Budget,
        used_bytes: usize,
    ) -> Result<Self, String> {
        let (mut set, mut by_node) = (Self::default(), BTreeMap::<_, Vec<_>>::new());
        for entry in entries {
            if entry.f.as_str() == "add" {
                set.index_add(*entry)?;
            } else if entry.is_ok() {
                by_node.entry(&entry.operation.node).or_default().push(*entry);
            }
            budget.spend(1, used_bytes + set.memory_bytes())?;
        }
        let node_count = by_node.len();
        for reads in by_node.into_values() {
            let median_interval_us = median_interval_us(&reads);
            let mut replica = Replica { reads, median_interval_us, presence: Vec::new() };
            for index in 0..replica.reads.len() {
                let length = set.index_read(&mut replica, index)?;
                let presence_bytes = node_count * set.elements.len() * size_of::<Presence>();
                budget.spend(length, used_bytes + set.memory_bytes() + presence_bytes)?;
            }
            set.replicas.push(replica);
        }
        Ok(set)
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.elements.len() * VALUE_BYTES
    }

    /// Estimates the maximum and the typical lag of each replica whose reads lagged.
    ///
    /// A read that lacks an element gives only a lower bound. The maximum is twice the largest of
    /// these, and the typical lag is four times their median over all elements that were read. Both
    /// include the interval between reads.
    pub(super) fn lags_us(&self) -> impl Iterator<Item = (u64, u64)> {
        self.replicas.iter().filter_map(|replica| {
            let read = self.elements.iter().filter(|element| replica.presence(element).is_some());
            let mut lags: Vec<Option<u64>> = read.map(|element| replica.lag_us(element)).collect();
            lags.sort_unstable();
            let (max_us, interval_us) = ((*lags.last()?)?, replica.median_interval_us.max(1));
            let has_samples = lags.iter().flatten().count() >= MIN_SAMPLES;
            let median_us = lags[lags.len() / 2].filter(|_| has_samples);
            Some((2 * max_us + interval_us, median_us.map_or(0, |us| 4 * us + interval_us)))
        })
    }

    fn index_add(&mut self, add: Entry<'a>) -> Result<(), String> {
        self.adds.push(add);
        match (add.argument(), add.outcome) {
            (Value::Null, Outcome::Ok) => return Err(add.malformed(&Value::Null, "an element")),
            (Value::Null, Outcome::Indeterminate) => self.unnamed_adds += 1,
            (Value::Null, Outcome::Failed) => {}
            (value, outcome) => {
                let element = self.element(value);
                element.add.get_or_insert(add);
                element.possible_adds += usize::from(outcome != Outcome::Failed);
                element.retries += add.attempts - 1;
                keep_earliest(&mut element.acknowledged, add);
            }
        }
        Ok(())
    }

    /// Indexes one read of the replica, and returns its length.
    fn index_read(&mut self, replica: &mut Replica<'a>, index: usize) -> Result<usize, String> {
        let read = replica.reads[index];
        let output = &read.operation.output;
        let values = output.as_array().ok_or_else(|| read.malformed(output, "an array"))?;
        let is_initial = self.adds.first().is_none_or(|add| read.precedes(add));
        for value in values {
            let element = self.element(value);
            keep_earliest(&mut element.first_read, read);
            if replica.presence.len() <= element.id {
                replica.presence.resize(element.id + 1, None);
            }
            let new = Presence { first: index, since: index, last: index, count: 0 };
            let presence = replica.presence[element.id].get_or_insert(new);
            if presence.last + 1 < index {
                presence.since = index;
            }
            presence.count = if presence.last == index { presence.count + 1 } else { 1 };
            presence.last = index;
            if is_initial {
                element.initial_count = element.initial_count.max(presence.count);
            }
        }
        Ok(values.len())
    }

    fn element(&mut self, value: &'a Value) -> &mut Element<'a> {
        let id = self.ids.intern(value);
        if id == self.elements.len() {
            self.elements.push(Element {
                id,
                value,
                add: None,
                acknowledged: None,
                possible_adds: 0,
                retries: 0,
                initial_count: 0,
                first_read: None,
            });
        }
        &mut self.elements[id]
    }
}

impl<'a> Element<'a> {
    /// Returns the operation after which every node must eventually have the element.
    pub(super) fn known_since(&self) -> Option<Entry<'a>> {
        self.acknowledged.or(self.first_read)
    }
}

impl<'a> Replica<'a> {
    pub(super) fn final_read(&self) -> Entry<'a> {
        self.reads[self.reads.len() - 1]
    }

    /// Returns the number of occurrences of the element in the final read.
    pub(super) fn final_count(&self, element: &Element<'_>) -> usize {
        let presence = self.presence(element).filter(|one| one.last + 1 == self.reads.len());
        presence.map_or(0, |presence| presence.count)
    }

    /// Returns a read that contains the element and precedes the final read.
    pub(super) fn earlier_read(&self, element: &Element<'_>) -> Option<Entry<'a>> {
        let presence = self.presence(element)?;
        let reads = [presence.last, presence.first].map(|index| self.reads[index]);
        reads.into_iter().find(|read| read.precedes(&self.final_read()))
    }

    /// Returns the index of the last read that is shorter than the final one. No limit on the length
    /// of a read can have truncated it.
    pub(super) fn last_complete_read(&self) -> Option<usize> {
        let length = |read: &Entry<'_>| read.operation.output.as_array().map_or(0, Vec::len);
        self.reads.iter().rposition(|read| length(read) < length(&self.final_read()))
    }

    /// Returns true if the element is missing from the read at `index` and from all later ones.
    pub(super) fn is_missing_since(&self, element: &Element<'_>, index: usize) -> bool {
        self.presence(element).is_none_or(|presence| presence.last < index)
    }

    /// Returns true if an element was read, then missing, and then read again.
    pub(super) fn has_reappearance(&self) -> bool {
        let mut gaps = self.presence.iter().flatten().filter(|one| one.first < one.since);
        gaps.any(|one| self.reads[one.first].precedes(&self.reads[one.since - 1]))
    }

    /// Returns how long the element was missing from reads before it appeared, if it was.
    fn lag_us(&self, element: &Element<'_>) -> Option<u64> {
        let (known, presence) = (element.known_since()?, self.presence(element)?);
        let missing = self.reads[presence.since.checked_sub(1)?];
        known.precedes(&missing).then(|| missing.invoked_us.saturating_sub(known.completed_us))
    }

    fn presence(&self, element: &Element<'_>) -> Option<Presence> {
        *self.presence.get(element.id)?
    }
}

/// The reads of one node that contain an element, as indexes into [`Replica::reads`].
#[derive(Clone, Copy)]
struct Presence {
    first: usize,
    /// All reads from `since` to `last` contain the element.
    since: usize,
    last: usize,
    /// The number of occurrences in `last`.
    count: usize,
}

fn median_interval_us(reads: &[Entry<'_>]) -> u64 {
    let pairs = reads.windows(2);
    let intervals = pairs.map(|pair| pair[1].invoked_us.saturating_sub(pair[0].invoked_us));
    let mut intervals: Vec<u64> = intervals.collect();
    intervals.sort_unstable();
    intervals.get(intervals.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}

/// Stores `entry` if it succeeded, and completed before the stored one.
fn keep_earliest<'a>(stored: &mut Option<Entry<'a>>, entry: Entry<'a>) {
    if entry.is_ok() && stored.is_none_or(|stored| entry.end_index() < stored.end_index()) {
        *stored = Some(entry);
    }
}
