//! When a run failed.

use crate::dump::StackDump;
use crate::{
    Invariant, Name, Phase, ProcessSignal, PropertyExample, RequestRecord, RunRecord, Signature,
};

impl RunRecord {
    /// Returns the time of one of the run's failures, in microseconds since the start of the run.
    /// Without one, returns the time of the first recorded stacks, if any.
    pub fn failure_us(&self, failure: Option<&Signature>) -> Option<u64> {
        let Some(failure) = failure else {
            return self.stacks.first().map(|dump| dump.at_us);
        };
        match failure.invariant(&self.summary) {
            Some(check) => Some(self.violation_us(check)),
            None => failure.phase(&self.summary).map(|phase| self.phase_failure_us(phase)),
        }
    }

    /// Returns the time of a property's example, or else the end of the last request that the check
    /// blames, or else the end of the last phase.
    pub fn violation_us(&self, check: &Invariant) -> u64 {
        if let Some(example) = check.property.as_ref().and_then(|it| it.example.as_ref()) {
            return self.crash_us(example).unwrap_or(example.at_us);
        }
        let blamed = check.blames.iter().filter_map(|index| self.requests.get(*index));
        let end_us = self.summary.phases.last().map_or(0, |phase| phase.to_ms * 1000);
        blamed.map(RequestRecord::ended_us).max().unwrap_or(end_us)
    }

    /// Returns the stack of a container's last recorded crash until `at_us`.
    pub fn last_crash(&self, container: &Name, at_us: u64) -> Option<&StackDump> {
        self.stacks
            .iter()
            .rfind(|it| it.is_crash() && it.container == *container && it.at_us <= at_us)
    }

    /// Returns the time of the crash that caused an exit status, which can be observed later.
    fn crash_us(&self, exit: &PropertyExample) -> Option<u64> {
        ProcessSignal::crash_name(exit.exit_status?.checked_sub(128)?)?;
        Some(self.last_crash(&exit.container, exit.at_us)?.at_us)
    }

    /// Returns when a request of a phase first failed, or else the end of the phase.
    fn phase_failure_us(&self, phase: &Phase) -> u64 {
        let failed = self.phase_requests(phase).into_iter().filter(|(_, one)| one.has_failed());
        failed.map(|(_, one)| one.ended_us()).min().unwrap_or(phase.to_ms * 1000)
    }
}
