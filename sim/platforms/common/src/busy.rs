//! Detects that the local machine was overloaded, which can make checks fail.

use std::time::Duration;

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

/// Describes the load if the machine has been overloaded since `since`.
pub(crate) fn overload_since(since: &ThreadCpuTime) -> Option<String> {
    let waiting = ThreadCpuTime::now().waiting_since(since);
    (waiting > WAITING_MAX).then(|| {
        format!(
            "the machine was overloaded: run queue wait time was {waiting:.1} times the CPU time"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_of_run_queue_wait_to_cpu_time_is_computed_from_schedstat() {
        let [before, after] = ["40000000 1000000 10\n", "90000000 101000000 2000\n"]
            .map(|text| ThreadCpuTime::parse(text).unwrap());
        assert!((after.waiting_since(&before) - 2.0).abs() < 1e-9);
        assert_eq!(before.waiting_since(&before), 0.0);
        assert!(ThreadCpuTime::parse("").is_none());
    }
}
