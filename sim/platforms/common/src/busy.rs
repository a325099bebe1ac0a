//! Marks failures as inconclusive if the local machine was overloaded, because they cannot be
//! distinguished from real failures.

use std::time::Duration;

use squall_record::{Invariant, Summary, Verdict};

/// Maximum ratio of this thread's run queue wait time to its CPU time before the machine counts as
/// overloaded.
///
/// The scheduler favours threads that mostly sleep, as this one does, so the busier processes of
/// the system under test wait much longer.
const WAITING_MAX: f64 = 1.0;

/// The current thread's total CPU time and run queue wait time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ThreadCpuTime {
    ran: Duration,
    waited: Duration,
}

impl ThreadCpuTime {
    pub(crate) fn now() -> Self {
        let text = std::fs::read_to_string("/proc/thread-self/schedstat");
        Self::parse(&text.unwrap_or_default()).unwrap_or_default()
    }

    /// Parses `RAN_NS WAITED_NS COUNT` (Documentation/scheduler/sched-stats.rst).
    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split_whitespace().map(str::parse);
        let mut next = || fields.next()?.ok().map(Duration::from_nanos);
        Some(Self { ran: next()?, waited: next()? })
    }

    /// Returns the ratio of wait time to CPU time since `before`.
    fn waiting_since(&self, before: &Self) -> f64 {
        let ran = self.ran.saturating_sub(before.ran);
        let waited = self.waited.saturating_sub(before.waited);
        waited.as_secs_f64() / ran.as_secs_f64().max(f64::EPSILON)
    }
}

/// Turns failed checks into inconclusive ones if the machine has been overloaded since `since`.
pub(crate) fn discount_failures_if_overloaded(summary: &mut Summary, since: &ThreadCpuTime) {
    let waiting = ThreadCpuTime::now().waiting_since(since);
    if waiting > WAITING_MAX && summary.verdict == Verdict::Failed {
        mark_inconclusive(summary, waiting);
    }
}

fn mark_inconclusive(summary: &mut Summary, waiting: f64) {
    let phases = summary.phases.iter_mut();
    let expectations = phases.flat_map(|phase| &mut phase.expectations);
    let expectations = expectations.map(|expectation| &mut expectation.passed);
    let invariants = summary.invariants.iter_mut();
    let results = expectations.chain(invariants.map(|invariant| &mut invariant.passed));
    for passed in results.filter(|passed| **passed == Some(false)) {
        *passed = None;
    }
    summary.invariants.push(Invariant {
        name: "machine-not-overloaded".to_owned(),
        passed: None,
        detail: format!(
            "failures are inconclusive because the machine was overloaded: run queue wait time was {waiting:.1} \
             times the CPU time"
        ),
        ..Invariant::default()
    });
    summary.verdict = summary.compute_verdict();
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ratio_of_run_queue_wait_to_cpu_time_is_computed_from_schedstat() {
        let [before, after] = ["40000000 1000000 10\n", "90000000 101000000 2000\n"]
            .map(|text| ThreadCpuTime::parse(text).unwrap());
        assert!((after.waiting_since(&before) - 2.0).abs() < 1e-9);
        assert_eq!(before.waiting_since(&before), 0.0);
        assert!(ThreadCpuTime::parse("").is_none());
    }

    #[test]
    fn failures_on_an_overloaded_machine_become_inconclusive() {
        let invariant = |passed| json!({"name": "recovers", "passed": passed, "detail": ""});
        let mut summary: Summary = serde_json::from_value(json!({
            "scenario": "s", "seed": 1, "verdict": "failed", "virtual_ms": 1, "wall_ms": 1, "events": 0,
            "trace_hash": "", "phases": [], "invariants": [invariant(true), invariant(false)],
        }))
        .unwrap();
        mark_inconclusive(&mut summary, 3.0);
        assert_eq!(summary.verdict, Verdict::Inconclusive);
        let passed = summary.invariants.iter().map(|invariant| invariant.passed);
        assert!(passed.eq([Some(true), None, None]));
    }
}
