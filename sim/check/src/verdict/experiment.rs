//! Evaluates an experiment while its run is in progress.

use squall_record::{Experiment, RunRecord, Verdict};

use super::{Controls, Rules, Run, decide};

/// Returns true if a built-in check of a run in progress has failed, whatever follows.
pub fn has_failed(rules: &Rules, so_far: &RunRecord) -> bool {
    decide(rules, so_far, &Controls::default()).is_ok_and(|it| it.verdict == Verdict::Failed)
}

/// Returns the impact on clients of an experiment that lasts from `from_us` to the end of the record.
pub fn measure_experiment(rules: &Rules, so_far: &RunRecord, from_us: u64) -> Experiment {
    let controls = Controls::default();
    let run = Run::new(rules, so_far, &controls);
    let requests = &run.requests[run.requests.partition_point(|it| it.sent_us < from_us)..];
    let faults = so_far.fault_intervals().into_iter().filter(|it| it.from_us >= from_us);
    let ends_us = faults.map(|it| it.to_us.or(it.restored_us).unwrap_or(it.from_us));
    let recovered_us = requests.iter().rposition(|it| run.is_error(it)).map(|last| {
        let success = requests[last..].iter().find(|it| !run.is_error(it));
        success.unwrap_or(&requests[last]).sent_us
    });
    Experiment {
        from_us,
        requests: requests.len(),
        errors: requests.iter().filter(|it| run.is_error(it)).count(),
        recovery_us: recovered_us.zip(ends_us.max()).map_or(0, |(at, end)| at.saturating_sub(end)),
        latency_max_us: requests.iter().map(|it| it.latency_us).max().unwrap_or(0),
        ..Experiment::default()
    }
}
