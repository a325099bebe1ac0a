//! Selects the diagram's time window. It is short, because more than a few dozen requests are
//! unreadable.

use squall_record::{Outcome, RequestRecord, RunRecord};

use super::{HistoryBar, is_selected};
use crate::operation;

/// Number of requests that a history diagram shows around the selected time.
const REQUESTS: usize = 16;

/// A time window with `from_us <= to_us`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiagramWindow {
    /// Start of the window, in microseconds since the start of the run.
    pub from_us: u64,
    pub to_us: u64,
    pub why: String,
}

impl DiagramWindow {
    /// Selects the window around `around_us` if given, otherwise around the first invariant
    /// violation that lists requests, otherwise around the first requests. Returns `None` if these
    /// clients sent no request.
    pub fn select(record: &RunRecord, clients: &[String], around_us: Option<u64>) -> Option<Self> {
        if let Some(around_us) = around_us {
            let at = super::seconds(around_us, false);
            return Self::around(record, clients, around_us, format!("around {at} s"));
        }
        let mut invariants = record.summary.invariants.iter();
        let broken = invariants.find(|one| one.passed == Some(false) && !one.blames.is_empty());
        let Some(broken) = broken else {
            let why =
                "no invariant violation lists a request; showing the first requests".to_owned();
            return Self::around(record, clients, 0, why);
        };
        let blamed = broken.blames.iter();
        let blamed: Vec<&RequestRecord> =
            blamed.filter_map(|at| record.requests.get(*at)).collect();
        Self::covering(&blamed, 4, format!("{}: {}", broken.name, broken.detail))
    }

    /// Returns true if the bar overlaps the window.
    pub(super) fn overlaps(&self, bar: &HistoryBar) -> bool {
        bar.from_us <= self.to_us && bar.to_us >= self.from_us
    }

    fn around(record: &RunRecord, clients: &[String], around_us: u64, why: String) -> Option<Self> {
        let samples = record.requests.iter();
        let mut samples: Vec<&RequestRecord> =
            samples.filter(|sample| is_selected(sample, clients)).collect();
        samples.sort_by_key(|sample| sample.sent_us.abs_diff(around_us));
        samples.truncate(REQUESTS);
        Self::covering(&samples, 20, why)
    }

    /// Returns a window that covers these requests, with a margin of 1/`part` on each side.
    /// Timeouts of indeterminate requests do not extend it.
    fn covering(samples: &[&RequestRecord], part: u64, why: String) -> Option<Self> {
        let from_us = samples.iter().map(|sample| operation::invoked_us(sample)).min()?;
        let ends = samples.iter().map(|sample| match operation::outcome(sample) {
            Outcome::Indeterminate => sample.sent_us,
            _ => sample.ended_us(),
        });
        let to_us = ends.max()?;
        let more_us = (to_us - from_us) / part + 10;
        Some(Self {
            from_us: from_us.saturating_sub(more_us),
            to_us: to_us.saturating_add(more_us),
            why,
        })
    }
}
