//! The disturbances at the end of a baseline, to which `services-recover` compares those of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use squall_record::{State, micros};

use super::Run;
use super::disturbance::{self, Disturbance, DisturbanceKind};
use super::frequency::{self, Class, Counted, Frequency};
use super::run::ONGOING;

/// A client with more errors than this does not work.
const BROKEN: Frequency = 2 * frequency::ALWAYS / 3;

pub(super) struct Ending<'a> {
    run: &'a Run<'a>,
    disturbances: Vec<Disturbance<'a>>,
    period_us: Range<u64>,
    /// The start of the last quiet seconds, which have the full load.
    last_us: u64,
}

impl<'a> Ending<'a> {
    /// Returns `None` if the run has no quiet period.
    pub(super) fn new(run: &'a Run<'a>) -> Option<Self> {
        let period_us = run.record.quiet_period_us.clone()?;
        let last_us = period_us.end.saturating_sub(micros(run.rules.recovery?.quiet()));
        let disturbances = disturbance::all(run, period_us.start, period_us.end);
        Some(Self { run, disturbances, period_us, last_us })
    }

    /// Returns the frequencies in the last quiet seconds, or in the second half of the quiet period if they are
    /// higher. The latter is more likely to have a rare error.
    pub(super) fn frequencies(&self) -> Vec<(Class, Frequency)> {
        let Range { start, end } = self.period_us;
        let mut highest = BTreeMap::new();
        for from_us in [self.last_us, self.last_us.min(start.midpoint(end))] {
            for (class, frequency) in frequency::measure(self.run, &self.disturbances, from_us..end)
            {
                let entry = highest.entry(class).or_default();
                *entry = frequency.max(*entry);
            }
        }
        highest.into_iter().collect()
    }

    /// See [`ControlResult::broken`](super::ControlResult::broken).
    pub(super) fn broken(&self) -> BTreeSet<String> {
        let Self { run, last_us, .. } = *self;
        let last = self.disturbances.iter().filter(|it| it.to_us > last_us);
        let successes = run.requests.iter().filter(|it| !run.is_error(it));
        let has_succeeded =
            BTreeSet::from_iter(successes.filter_map(|it| disturbance::client(run, it)));
        let frequencies = frequency::measure(run, &self.disturbances, last_us..self.period_us.end);

        let broken = last.filter(|one| match one.kind {
            DisturbanceKind::Error(..) => {
                let errors = frequencies.get(&(one.subject.to_owned(), Counted::AllErrors));
                has_succeeded.contains(one.subject) && errors > Some(&BROKEN)
            }
            DisturbanceKind::Unready(pod)
                if !pod.is_final && one.from_us < last_us && one.to_us == ONGOING =>
            {
                let mut states = run.record.changes.iter().map(|it| &it.state);
                states.any(|it| matches!(it, State::Pod(it) if it.name == pod.name && it.ready))
            }
            _ => false,
        });
        broken.map(|it| it.subject.to_owned()).collect()
    }
}
