//! Measures fault overlap and recovery time. A candidate that is worse in either may fail for a
//! different reason than the original.

use std::time::Duration;

use squall_record::FailedCheck;
use squall_scenario::Scenario;

/// How long a fault counts as active after it ends, while its target restarts.
const RECOVERY: Duration = Duration::from_secs(1);

/// Returns the maximum number of concurrent faults, counting only those with a duration.
pub(super) fn max_concurrent(scenario: &Scenario) -> usize {
    let faults: Vec<(Duration, Duration)> =
        spans(scenario).filter_map(|span| Some((span.from, span.to?))).collect();
    let active_at_start = |(at, _): &(Duration, Duration)| {
        let is_active = |(from, to): &&(Duration, Duration)| from <= at && *at < *to + RECOVERY;
        faults.iter().filter(is_active).count()
    };
    faults.iter().map(active_at_start).max().unwrap_or(0)
}

/// Returns the time between the last step of earlier phases and the start of the failed
/// expectation's phase. Returns `None` for an invariant, or if there are no such steps.
pub(super) fn time_to_recover(scenario: &Scenario, check: &FailedCheck) -> Option<Duration> {
    let name = check.phase.as_ref()?;
    let checked = scenario.phases.iter().position(|phase| phase.name.value == *name)?;
    let phase_start: Duration = scenario.max_phase_durations()[..checked].iter().sum();
    let earlier = spans(scenario).filter(|span| span.phase < checked);
    earlier.map(|span| phase_start.saturating_sub(span.to.unwrap_or(span.from))).min()
}

/// The time span of a step, relative to the start of the first phase.
struct StepSpan {
    phase: usize,
    from: Duration,
    /// The end of the step, or `None` if it has no duration.
    to: Option<Duration>,
}

fn spans(scenario: &Scenario) -> impl Iterator<Item = StepSpan> {
    let mut start = Duration::ZERO;
    let phases = scenario.phases.iter().zip(scenario.max_phase_durations()).enumerate();
    phases.flat_map(move |(number, (phase, longest))| {
        let phase_start = start;
        start += longest;
        phase.steps.iter().map(move |step| {
            let from = phase_start + step.at;
            StepSpan { phase: number, from, to: step.duration.map(|duration| from + duration) }
        })
    })
}
