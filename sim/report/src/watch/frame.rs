//! The state of a run at one time, as plain data.

use squall_record::{FaultInterval, Line, Name, Phase, Pod, Summary, TimedEvent};

/// Number of seconds that [`WatchFrame::responses`] covers.
pub const SECONDS: usize = 60;

#[derive(Clone, Debug, PartialEq)]
pub struct WatchFrame<'a> {
    /// The frame's time, in microseconds since the start of the run.
    pub at_us: u64,
    pub end_us: u64,
    /// Simulated wall-clock time, in seconds since the Unix epoch.
    pub clock_s: u64,
    pub summary: &'a Summary,
    /// The current phase, or `None` before the first one.
    pub phase: Option<PhaseAt<'a>>,
    /// The existing pods or containers, sorted by name.
    pub pods: Vec<&'a Pod>,
    /// The ready endpoints of each service, sorted by service name.
    pub endpoints: Vec<(&'a Name, &'a [Name])>,
    pub backends: Vec<ServedRate<'a>>,
    /// Recent response counts per database.
    pub databases: Vec<ServedRate<'a>>,
    /// Successes and failures in each recent second. The last second is incomplete.
    pub responses: Vec<ResponseCounts>,
    /// The number of requests in flight, and the age of the oldest in microseconds.
    pub waiting: (u64, u64),
    /// The active faults, ordered by start time.
    pub faults: Vec<FaultInterval<'a>>,
    pub events: &'a [TimedEvent],
    /// The log lines written so far.
    pub lines: &'a [Line],
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PhaseAt<'a> {
    pub phase: &'a Phase,
    /// 1-based number of the phase.
    pub number: usize,
    pub total: usize,
}

/// Recent response counts of one backend or database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServedRate<'a> {
    pub name: &'a Name,
    pub second: u64,
    /// Requests served in the last ten seconds.
    pub ten_seconds: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResponseCounts {
    pub ok: u64,
    pub failed: u64,
}

impl ResponseCounts {
    pub(super) fn add(&mut self, is_ok: bool) {
        self.ok += u64::from(is_ok);
        self.failed += u64::from(!is_ok);
    }
}
