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
    pub title: String,
}

impl DiagramWindow {
    /// Selects the window around `around_us` if given, otherwise around the first invariant
    /// violation that lists requests, otherwise around the first requests. Returns `None` if these
    /// clients sent no request.
    pub fn select(record: &RunRecord, clients: &[String], around_us: Option<u64>) -> Option<Self> {
        if let Some(around_us) = around_us {
            let time = super::seconds(around_us, false);
            return Self::centered_on(record, clients, around_us, format!("around {time} s"));
        }
        let mut invariants = record.summary.invariants.iter();
        let failed = invariants.find(|one| one.passed == Some(false) && !one.blames.is_empty());
        let Some(failed) = failed else {
            let title = "no failed check lists a request; showing the first requests".to_owned();
            return Self::centered_on(record, clients, 0, title);
        };
        let blamed = failed.blames.iter();
        let blamed: Vec<&RequestRecord> =
            blamed.filter_map(|index| record.requests.get(*index)).collect();
        Self::covering(&blamed, 4, format!("{}: {}", failed.name, failed.detail))
    }

    /// Returns true if the bar overlaps the window.
    pub(super) fn overlaps(&self, bar: &HistoryBar) -> bool {
        bar.from_us <= self.to_us && bar.to_us >= self.from_us
    }

    fn centered_on(
        record: &RunRecord,
        clients: &[String],
        around_us: u64,
        title: String,
    ) -> Option<Self> {
        let requests = record.requests.iter();
        let mut requests: Vec<&RequestRecord> =
            requests.filter(|request| is_selected(request, clients)).collect();
        requests.sort_by_key(|request| request.sent_us.abs_diff(around_us));
        requests.truncate(REQUESTS);
        Self::covering(&requests, 20, title)
    }

    /// Returns a window that covers these requests, with a margin of 1/`divisor` on each side.
    /// Timeouts of indeterminate requests do not extend it.
    fn covering(requests: &[&RequestRecord], divisor: u64, title: String) -> Option<Self> {
        let from_us = requests.iter().map(|request| operation::invoked_us(request)).min()?;
        let ends = requests.iter().map(|request| match operation::outcome(request) {
            Outcome::Indeterminate => request.sent_us,
            _ => request.ended_us(),
        });
        let to_us = ends.max()?;
        let margin_us = (to_us - from_us) / divisor + 10;
        Some(Self {
            from_us: from_us.saturating_sub(margin_us),
            to_us: to_us.saturating_add(margin_us),
            title,
        })
    }
}
