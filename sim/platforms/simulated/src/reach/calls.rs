//! Distinguishes the calls that the workload causes from background calls, such as heartbeats.
//!
//! A match is a call that a host both makes and gets a response to while it is busy. Background
//! calls also match occasionally. Their rate is known from the time in which the host is idle, so
//! matches are evidence only if that rate cannot explain them.

/// Factor by which the matches must exceed those that background calls explain. It is above `e`, so
/// that the test bounds the tail of a Poisson distribution.
const EXCESS_MIN: f64 = 4.0;

/// Upper bound on the probability that background calls alone pass one test.
const SIGNIFICANCE: f64 = 0.001;

/// Two intervals are the same period if they differ by at most one part in this number.
const PERIOD_PARTS: u64 = 50;

/// When a host worked for the workload.
#[derive(Default)]
pub(super) struct HostActivity {
    /// Whether all calls of the host belong to the workload.
    pub(super) is_workload: bool,
    /// The number of running commands.
    pub(super) commands: u32,
    /// The number of requests and commands in progress.
    in_progress: u32,
    /// The number of requests and commands so far.
    started: u64,
    /// The total busy time until `changed_ns`.
    busy_ns: u64,
    changed_ns: u64,
}

/// The calls from one host to another.
#[derive(Default)]
pub(super) struct CallHistory {
    /// The time of the first call, and the caller's busy time until then.
    first_ns: u64,
    earlier_busy_ns: u64,
    background_calls: u64,
    matches: u64,
    /// [`HostActivity::started`] at the last match, and the number of matches with that value.
    last_started: u64,
    recent_matches: u32,
    last_call_ns: u64,
    /// The interval before the last call, if that was a background call.
    period_ns: Option<u64>,
    is_confirmed: bool,
}

impl HostActivity {
    pub(super) fn begin(&mut self, now_ns: u64) {
        (self.busy_ns, self.changed_ns) = (self.busy_until_ns(now_ns), now_ns);
        self.in_progress += 1;
        self.started += 1;
    }

    pub(super) fn end(&mut self, now_ns: u64) {
        (self.busy_ns, self.changed_ns) = (self.busy_until_ns(now_ns), now_ns);
        self.in_progress -= 1;
    }

    pub(super) fn is_busy(&self) -> bool {
        self.is_workload || self.in_progress > 0
    }

    fn busy_until_ns(&self, now_ns: u64) -> u64 {
        self.busy_ns + if self.in_progress > 0 { now_ns.saturating_sub(self.changed_ns) } else { 0 }
    }
}

impl CallHistory {
    pub(super) fn new(caller: &HostActivity, now_ns: u64) -> Self {
        let earlier_busy_ns = caller.busy_until_ns(now_ns);
        Self { first_ns: now_ns, earlier_busy_ns, last_call_ns: now_ns, ..Self::default() }
    }

    /// Records a call, and returns true if it may belong to the workload.
    pub(super) fn record_call(&mut self, caller: &HostActivity, now_ns: u64) -> bool {
        let interval_ns = now_ns.saturating_sub(self.last_call_ns);
        // A heartbeat can stay in phase with requests that are sent at a fixed rate.
        let is_periodic = self
            .period_ns
            .is_some_and(|period_ns| period_ns.abs_diff(interval_ns) < period_ns / PERIOD_PARTS);
        let is_candidate = caller.is_workload || (caller.is_busy() && !is_periodic);
        self.last_call_ns = now_ns;
        self.period_ns = (!is_candidate).then_some(interval_ns);
        is_candidate
    }

    /// Records the response to a background call. Messages without a response are not counted,
    /// because they cannot match either.
    pub(super) fn record_background_response(&mut self, caller: &HostActivity, now_ns: u64) {
        self.background_calls += 1;
        self.test(caller, now_ns);
    }

    /// Records the response to a call that may belong to the workload.
    pub(super) fn record_response(&mut self, caller: &HostActivity, now_ns: u64) {
        self.is_confirmed |= caller.is_workload;
        if std::mem::replace(&mut self.last_started, caller.started) != caller.started {
            self.recent_matches = 0;
        }
        // Each request counts once, because a burst of background calls is a single coincidence.
        if caller.commands > 0 || self.recent_matches < caller.in_progress {
            self.recent_matches += 1;
            self.matches += 1;
            self.test(caller, now_ns);
        }
    }

    /// Returns true if the workload caused some of the calls. Valid at the end of the run.
    pub(super) fn belongs_to_workload(&self) -> bool {
        self.is_confirmed || (self.matches > 0 && self.background_calls == 0)
    }

    /// Compares the matches with the number that background calls explain. The result is kept,
    /// because faults later change both rates.
    fn test(&mut self, caller: &HostActivity, now_ns: u64) {
        if self.is_confirmed || self.matches == 0 || self.background_calls == 0 {
            return;
        }
        let busy_ns = caller.busy_until_ns(now_ns).saturating_sub(self.earlier_busy_ns);
        let idle_ns = now_ns.saturating_sub(self.first_ns + busy_ns).max(1);
        let expected = self.background_calls as f64 * busy_ns as f64 / idle_ns as f64;
        let matches = self.matches as f64;
        self.is_confirmed = (EXCESS_MIN * expected / matches).powf(matches) < SIGNIFICANCE;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// A host has a heartbeat every 100 ms. After 1 s, it serves a request every 200 ms, from
    /// `start_ms` to `end_ms` within that interval, and calls at `query_ms`.
    fn is_reached(start_ms: u64, end_ms: u64, query_ms: Option<u64>) -> bool {
        let mut caller = HostActivity::default();
        let mut calls = CallHistory::new(&caller, 0);
        for ms in 0..60_000 {
            let offset_ms = (ms >= 1_000).then_some(ms % 200);
            if offset_ms == Some(start_ms) {
                caller.begin(ms * MS);
            }
            let is_query = offset_ms.is_some() && offset_ms == query_ms;
            if ms % 100 == 10 || is_query {
                if calls.record_call(&caller, ms * MS) {
                    calls.record_response(&caller, ms * MS);
                } else {
                    calls.record_background_response(&caller, ms * MS);
                }
            }
            if offset_ms == Some(end_ms) {
                caller.end(ms * MS);
            }
        }
        calls.belongs_to_workload()
    }

    #[test]
    fn message_without_a_response_is_not_a_background_call() {
        let mut caller = HostActivity::default();
        let mut calls = CallHistory::new(&caller, 0);
        caller.begin(0);
        assert!(calls.record_call(&caller, MS));
        calls.record_response(&caller, 2 * MS);
        caller.end(3 * MS);
        assert!(!calls.record_call(&caller, 4 * MS));
        assert!(calls.belongs_to_workload());
    }

    #[test]
    fn heartbeats_are_not_attributed_to_the_workload() {
        assert!(!is_reached(9, 11, None), "in phase with the requests");
        assert!(!is_reached(0, 199, None), "the host is always busy");
        assert!(!is_reached(40, 42, None));
        assert!(is_reached(40, 42, Some(41)));
    }
}
