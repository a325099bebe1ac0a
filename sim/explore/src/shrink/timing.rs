//! How faults lie in time. A candidate that is harsher in this may fail for a reason that the scenario did not have.

use std::time::Duration;

use squall_record::Breach;
use squall_story::Scenario;

/// For so long after its end a fault is still there: what was killed is starting.
const RECOVERY: Duration = Duration::from_secs(1);

/// The most faults that are there at the same time, of those that say how long they last.
pub(super) fn at_once(scenario: &Scenario) -> usize {
    let faults: Vec<(Duration, Duration)> =
        spans(scenario).filter_map(|span| Some((span.from, span.to?))).collect();
    let there = |(at, _): &(Duration, Duration)| {
        let now = |(from, to): &&(Duration, Duration)| from <= at && *at < *to + RECOVERY;
        faults.iter().filter(now).count()
    };
    faults.iter().map(there).max().unwrap_or(0)
}

/// How long the system has had since the steps of earlier phases when the phase of the breach begins. `None` for an invariant, and if
/// there are no such steps.
pub(super) fn time_to_recover(scenario: &Scenario, breach: &Breach) -> Option<Duration> {
    let name = breach.phase.as_ref()?;
    let judged = scenario.phases.iter().position(|phase| phase.name.value == *name)?;
    let begins: Duration = scenario.at_most()[..judged].iter().sum();
    let earlier = spans(scenario).filter(|span| span.phase < judged);
    earlier.map(|span| begins.saturating_sub(span.to.unwrap_or(span.from))).min()
}

/// When a step is, from the start of the story.
struct StepSpan {
    phase: usize,
    from: Duration,
    /// `None` if it does not say how long it lasts.
    to: Option<Duration>,
}

fn spans(scenario: &Scenario) -> impl Iterator<Item = StepSpan> {
    let mut start = Duration::ZERO;
    let phases = scenario.phases.iter().zip(scenario.at_most()).enumerate();
    phases.flat_map(move |(number, (phase, longest))| {
        let begins = start;
        start += longest;
        phase.steps.iter().map(move |step| {
            let from = begins + step.at;
            StepSpan { phase: number, from, to: step.lasts.map(|lasts| from + lasts) }
        })
    })
}
