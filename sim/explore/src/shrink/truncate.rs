//! Removes the steps and the time after the violation. The run is unchanged up to that point, so
//! these candidates are likely to fail, and they make all later runs shorter.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::{FailedCheck, RunRecord};
use squall_scenario::Scenario;
use squall_scenario::file::PhaseLength;

use super::{ShrinkSearch, structure};

/// A point in a scenario. In the last phase, `offset` can exceed the phase's duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ScenarioTime {
    /// The index of the phase.
    pub phase: usize,
    /// The time since the start of the phase.
    pub offset: Duration,
}

/// When a check was violated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViolationTimes {
    /// The end of the first operation involved, such as the write that was lost.
    pub first: ScenarioTime,
    /// The time at which the violation was observed, such as the end of the final read.
    pub observed: ScenarioTime,
}

impl ScenarioTime {
    /// Converts microseconds since the start of a run. Returns `None` before the first phase.
    pub fn in_run(record: &RunRecord, at_us: u64) -> Option<Self> {
        let phases = &record.summary.phases;
        let phase = phases.iter().rposition(|phase| phase.from_ms * 1000 <= at_us)?;
        Some(Self { phase, offset: Duration::from_micros(at_us - phases[phase].from_ms * 1000) })
    }
}

impl ViolationTimes {
    /// Returns the times of a check's first violation, if the record has them.
    pub(super) fn new(record: &RunRecord, check: &FailedCheck) -> Option<Self> {
        let summary = &record.summary;
        if let Some(name) = &check.phase {
            // An expectation covers its whole phase.
            let phase = summary.phases.iter().position(|phase| phase.name == *name)?;
            let end = ScenarioTime { phase, offset: Duration::MAX };
            return Some(Self { first: end, observed: end });
        }
        let mut failed = summary.invariants.iter().filter(|one| one.passed == Some(false));
        let result = failed.find(|one| one.name == check.what)?;
        let requests = result.blames.iter().filter_map(|index| record.requests.get(*index));
        let example = result.property.as_ref().and_then(|property| property.example.as_ref());
        let times_us = requests.map(|one| one.ended_us()).chain(example.map(|one| one.at_us));
        let observed = ScenarioTime::in_run(record, times_us.clone().max()?)?;
        let first = ScenarioTime::in_run(record, times_us.min()?).unwrap_or(observed);
        Some(Self { first, observed })
    }
}

/// Tries the truncations, shortest first.
pub(super) fn reduce(search: &mut ShrinkSearch<'_>) {
    let Some(ViolationTimes { first, observed }) = search.violation() else {
        return;
    };
    // A final read observes a loss long after the fault that caused it.
    let early = end_of_next_fault(&search.best, first).filter(|end| *end < observed);
    let early = early.map(|end| (end, LaterPhases::Keep));
    let late = [LaterPhases::Remove, LaterPhases::Keep].map(|later| (observed, later));
    let check = search.goal.failure.signature.check.clone();
    early.into_iter().chain(late).any(|(end, later)| {
        search.try_change(|scenario| {
            let before = scenario.phases.clone();
            truncate(scenario, end, later);
            if scenario.phases != before {
                structure::remove_other_checks(scenario, &check);
            }
        })
    });
}

/// What happens to the phases after the one that is truncated.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LaterPhases {
    Remove,
    /// Only their faults are removed. The check may need their recovery time and final reads.
    Keep,
}

/// Removes the steps after `end`, and ends its phase at the next whole second.
fn truncate(scenario: &mut Scenario, end: ScenarioTime, later: LaterPhases) {
    if later == LaterPhases::Remove {
        scenario.phases.truncate(end.phase + 1);
    }
    for (index, phase) in scenario.phases.iter_mut().enumerate().skip(end.phase) {
        let is_early = |at| ScenarioTime { phase: index, offset: at } <= end;
        phase.steps.retain(|step| {
            is_early(step.at) || (later == LaterPhases::Keep && !step.action.is_fault())
        });
        if index == end.phase
            && let PhaseLength::For(length) = &mut phase.length
        {
            let last = phase.steps.iter().map(|step| step.at).fold(end.offset, Duration::max);
            let shorter = Duration::from_secs(last.as_secs().saturating_add(1)).min(*length);
            // A fault that ended within its phase must not extend into the next one.
            for step in &mut phase.steps {
                if let Some(duration) =
                    step.duration.as_mut().filter(|it| step.at + **it <= *length)
                {
                    *duration = shorter.saturating_sub(step.at).min(*duration);
                }
            }
            *length = shorter;
        }
    }
    // No fault may extend past the end of the scenario.
    let lengths = scenario.max_phase_durations();
    let mut remaining: Duration = lengths.iter().sum();
    for (phase, length) in scenario.phases.iter_mut().zip(lengths) {
        for step in phase.steps.iter_mut().filter(|_| phase.length.workload().is_none()) {
            let longest = remaining.saturating_sub(step.at);
            step.duration = step.duration.map(|duration| duration.min(longest));
        }
        remaining -= length;
    }
}

/// Returns the end of the first fault that starts at or after `time`.
fn end_of_next_fault(scenario: &Scenario, time: ScenarioTime) -> Option<ScenarioTime> {
    let faults = scenario.phases.iter().enumerate().flat_map(|(phase, it)| {
        let faults = it.steps.iter().filter(|step| step.action.is_fault());
        faults.map(move |step| (ScenarioTime { phase, offset: step.at }, step.duration))
    });
    let (start, duration) = faults.filter(|(start, _)| *start >= time).min()?;
    Some(ScenarioTime { offset: start.offset + duration.unwrap_or_default(), ..start })
}
