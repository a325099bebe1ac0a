//! Decides whether lag explains why an element is missing from a final read.

use super::index::{Element, Replica, SetIndex};
use crate::Entry;

/// Without a configured lag, an element younger than this may lag even if no other did.
const PLAUSIBLE_LAG_US: u64 = 5_000_000;

/// The variation in lag that a short history may not show.
const JITTER_US: u64 = 1_000_000;

/// Why an element is missing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// The element is too recent to check.
    Recent,
    /// The history cannot distinguish loss from lag.
    Ambiguous,
    /// The element was added long after the final read.
    Unread,
    /// Lag does not explain the absence.
    Overdue,
}

/// How long an element may take to appear in reads.
pub(super) struct Lag {
    pub(super) max_us: u64,
    /// The part of `max_us` that is not due to a few slow elements. `None` if the lag is configured.
    typical_us: Option<u64>,
    /// Whether an element disappeared and reappeared, as behind a load balancer with lagging
    /// replicas. An element that was already read may then lag too.
    reads_regress: bool,
}

/// What a replica's final read shows about the most recent adds.
pub(super) struct Tail {
    /// The latest acknowledgement of an element that is in the read.
    newest_visible_us: u64,
    /// Whether any read ran between the first and the last add.
    has_concurrent_reads: bool,
    /// Whether other processes kept adding until the read.
    has_active_writers: bool,
    /// See [`Replica::last_complete_read`].
    pub(super) complete_read: Option<usize>,
}

impl Lag {
    pub(super) fn new(configured_us: Option<u64>, sets: &[SetIndex<'_>]) -> Self {
        let derived = sets.iter().flat_map(SetIndex::lags_us);
        let (max_us, typical_us) =
            derived.fold((0, 0), |(max, typical), one| (one.0.max(max), one.1.max(typical)));
        Self {
            max_us: configured_us.unwrap_or(max_us),
            typical_us: configured_us.is_none().then_some(typical_us),
            reads_regress: sets.iter().flat_map(|set| &set.replicas).any(Replica::has_reappearance),
        }
    }

    /// Classifies an element that the replica's final read lacks, and that exists since `known`.
    pub(super) fn classify(
        &self,
        element: &Element<'_>,
        known: Entry<'_>,
        replica: &Replica<'_>,
        tail: &Tail,
    ) -> Absence {
        let read = replica.final_read();
        if !known.precedes(&read) {
            // No read checks the elements that are added after the reader has stopped.
            let limit_us = PLAUSIBLE_LAG_US.max(3 * replica.median_interval_us);
            let has_stopped = known.invoked_us.saturating_sub(read.invoked_us) > limit_us;
            return if has_stopped { Absence::Unread } else { Absence::Recent };
        }
        if !self.reads_regress && replica.earlier_read(element).is_some() {
            return Absence::Overdue;
        }
        let age_us = read.invoked_us.saturating_sub(known.completed_us);
        let Some(typical_us) = self.typical_us else {
            return if age_us < self.max_us { Absence::Recent } else { Absence::Overdue };
        };
        if age_us < self.max_us {
            let is_old = age_us >= typical_us.max(PLAUSIBLE_LAG_US);
            return if is_old { Absence::Ambiguous } else { Absence::Recent };
        }
        let is_in_tail = tail.newest_visible_us < known.completed_us + JITTER_US;
        if !tail.has_concurrent_reads || !is_in_tail || age_us >= PLAUSIBLE_LAG_US {
            Absence::Overdue
        } else if tail.has_active_writers && age_us < self.max_us + JITTER_US {
            Absence::Recent
        } else {
            Absence::Ambiguous
        }
    }
}

impl Tail {
    pub(super) fn new(set: &SetIndex<'_>, replica: &Replica<'_>) -> Self {
        let visible = set.elements.iter().filter(|element| replica.final_count(element) > 0);
        let visible_us = visible.filter_map(|element| Some(element.acknowledged?.completed_us));
        let mut tail = Self {
            newest_visible_us: visible_us.max().unwrap_or(0),
            has_concurrent_reads: false,
            has_active_writers: false,
            complete_read: replica.last_complete_read(),
        };
        if let (Some(first), Some(last)) = (set.adds.first(), set.adds.last()) {
            let mut reads = set.replicas.iter().flat_map(|one| &one.reads);
            tail.has_concurrent_reads =
                reads.any(|read| !read.precedes(first) && read.invoke_index < last.invoke_index);
            let read = replica.final_read();
            let interval_us =
                last.invoked_us.saturating_sub(first.invoked_us) / set.adds.len() as u64;
            tail.has_active_writers = (&last.source, &last.process)
                != (&read.source, &read.process)
                && read.invoked_us <= last.invoked_us + 5 * interval_us;
        }
        tail
    }
}
