//! Tracks the health checks, probes and hooks of a simulated run, to decide whether all recent ones have succeeded.

use std::time::Duration;

use super::Journal;

#[derive(Debug, Default)]
pub(super) struct Probes {
    /// The start of each probe in progress, in order.
    running: Vec<Duration>,
    /// The end of the last probe that has failed or timed out.
    last_failure: Option<Duration>,
}

impl Journal {
    pub fn record_probe_start(&self, at: Duration) {
        self.0.lock().probes.running.push(at);
    }

    /// Records the end of the probe that began at `start`.
    pub fn record_probe_end(&self, start: Duration, end: Duration, has_failed: bool) {
        let probes = &mut self.0.lock().probes;
        if let Some(index) = probes.running.iter().position(|it| *it == start) {
            probes.running.remove(index);
        }
        if has_failed {
            probes.last_failure = Some(end);
        }
    }

    /// Returns true if no probe has failed since `from`, and all that began before `until` have ended.
    pub(crate) fn have_probes_succeeded(&self, from: Duration, until: Duration) -> bool {
        let probes = &self.0.lock().probes;
        probes.last_failure.is_none_or(|at| at < from)
            && probes.running.first().is_none_or(|start| *start >= until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_or_unfinished_probe_counts_only_in_its_period() {
        let secs = Duration::from_secs;
        let journal = Journal::new();
        journal.record_probe_start(secs(1));
        journal.record_probe_start(secs(8));
        journal.record_probe_end(secs(1), secs(9), true);

        assert!(!journal.have_probes_succeeded(secs(9), secs(8)));
        assert!(journal.have_probes_succeeded(secs(10), secs(8)));
        assert!(!journal.have_probes_succeeded(secs(10), secs(40)));
        journal.record_probe_end(secs(8), secs(11), false);
        assert!(journal.have_probes_succeeded(secs(10), secs(40)));
    }
}
