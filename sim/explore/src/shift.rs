//! Shifts the written steps of a scenario by amounts that the seed selects.
//!
//! An edit to a program moves its work relative to those steps, so runs with the written times do
//! not show that a failure is fixed. Only the time without faults changes. The order of the steps,
//! the overlap of faults and the time from the last fault to the end stay as written, and the time
//! between faults is never shorter.

use std::time::Duration;

use squall_fault::SeededRandom;
use squall_scenario::Scenario;
use squall_scenario::file::{PhaseLength, ScenarioPhase, ScenarioStep, StepAction};

use crate::layout::SystemLayout;

/// The longest time from a fault to a change of load that ends a burst with it.
const BURST_END: Duration = Duration::from_millis(1);

/// Returns true for a fault or another change to the system that starts at a fixed time.
pub(crate) fn is_timed(step: &ScenarioStep) -> bool {
    step.when.is_none() && (step.action.is_fault() || step.action.fault().is_some())
}

/// Moves the first timed step earlier or later, and delays each one that starts while no other is
/// active. The following steps and the end of the phase move by the same amount.
pub(crate) fn shift_steps(scenario: &Scenario, layout: &SystemLayout, seed: u64) -> Scenario {
    let mut random = SeededRandom::new(seed, "times of written steps");
    let mut shifted = scenario.clone();
    // The start of the phase and the end of the earlier faults, as written.
    let mut start = Duration::ZERO;
    let mut healed = None::<Duration>;
    for (number, length_max) in scenario.max_phase_durations().into_iter().enumerate() {
        let phase = &scenario.phases[number];
        let measured = layout.baseline.get(&phase.name.value).copied();
        let length = phase.length.fixed().or(measured).unwrap_or_default();
        let mut steps = Vec::from_iter(phase.steps.iter().enumerate());
        steps.retain(|(_, step)| is_timed(step));
        steps.sort_by_key(|(_, step)| step.at);
        for (index, step) in steps {
            let at = start.saturating_add(step.at);
            if healed.is_none_or(|end| end < at) {
                // The expectations of a phase that starts with a fault may depend on that.
                let moves_phase = step.at.is_zero() && phase.length.fixed().is_some();
                let previous = shifted.phases[..number].last().filter(|_| moves_phase);
                let (target, time) = match previous.and_then(|it| it.length.fixed()) {
                    Some(end) => (number - 1, end),
                    None => (number, start_of(&shifted.phases[number], index)),
                };
                let target = &mut shifted.phases[target];
                let earliest = if healed.is_none() { earliest_time(target, time) } else { time };
                let delay_max = length.saturating_sub(step.at).max(step.at);
                let range_ms = (time - earliest + delay_max).as_millis() as u64;
                move_from(target, time, earliest + Duration::from_millis(random.below(range_ms)));
            }
            let default = if step.action.can_be_undone() { Duration::MAX } else { Duration::ZERO };
            healed = healed.max(Some(at.saturating_add(step.duration.unwrap_or(default))));
        }
        start += length_max;
    }
    shifted
}

/// Returns the time of a step or, if a burst of load ends right after it, the start of that burst. Otherwise a delay
/// would make the burst much longer.
fn start_of(phase: &ScenarioPhase, index: usize) -> Duration {
    let time = phase.steps[index].at;
    let is_load = |step: &ScenarioStep| matches!(step.action, StepAction::Load(_));
    let mut later = phase.steps.iter().filter(|it| it.at > time && it.at - time <= BURST_END);
    let previous = phase.steps.iter().filter(|it| it.at < time).max_by_key(|it| it.at);
    previous.filter(|it| is_load(it) && later.any(is_load)).map_or(time, |it| it.at)
}

/// Returns how far `time` can be moved back without a change to the order of the steps.
fn earliest_time(phase: &ScenarioPhase, time: Duration) -> Duration {
    let previous = phase.steps.iter().map(|step| step.at).filter(|at| *at < time).max();
    time.min(previous.unwrap_or_default() + Duration::from_millis(1))
}

/// Moves the part of a phase that starts at `from`, so that it starts at `to`.
fn move_from(phase: &mut ScenarioPhase, from: Duration, to: Duration) {
    for step in phase.steps.iter_mut().filter(|step| step.at >= from) {
        step.at = step.at - from + to;
    }
    if let PhaseLength::For(length) = &mut phase.length {
        *length = length.saturating_sub(from) + to;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the phase lengths and then the step times of 100 seeds, in milliseconds.
    fn times(phases: &str) -> Vec<Vec<u128>> {
        let text = format!("scenario: x\nsystem: {{compose: c.yaml}}\nphases: [{phases}]");
        let scenario = Scenario::read("x.yaml".into(), &text).unwrap();
        let all = (0..100).map(|seed| {
            let shifted = shift_steps(&scenario, &SystemLayout::default(), seed);
            let lengths = shifted.max_phase_durations().into_iter();
            Vec::from_iter(lengths.chain(shifted.steps().map(|it| it.at)).map(|it| it.as_millis()))
        });
        all.collect()
    }

    #[test]
    fn overlap_and_recovery_time_are_preserved() {
        let steps =
            "{at: 3s, kill: a, for: 2s}, {at: 4s, pause: b, for: 2s}, {at: 7s, kill: b, for: 1s}";
        let all = times(&format!("{{phase: p, for: 10s, steps: [{steps}]}}"));
        for one in &all {
            let [length, first, overlapping, last] = one[..] else { panic!("{one:?}") };
            assert_eq!((overlapping - first, length - last), (1_000, 3_000), "{one:?}");
            assert!(last - first >= 4_000, "{one:?}");
        }
        assert!(all.iter().any(|one| one[1] < 2_000) && all.iter().any(|one| one[1] > 8_000));
        assert!(all.iter().any(|one| one[3] - one[1] > 6_000));
    }

    #[test]
    fn burst_of_load_moves_with_its_fault() {
        let all = times(
            "{phase: p, for: 3s, steps: [{at: 1s, load: 8000/s}, {at: 1005ms, reset: a}, {at: 1006ms, load: on}]}",
        );
        assert!(all.iter().all(|one| one[3] - one[1] == 6), "{all:?}");
        assert!(all.iter().any(|one| one[1] > 2_000));
    }

    #[test]
    fn fault_at_the_start_of_a_phase_moves_with_that_phase() {
        let all = times("{phase: p, for: 2s}, {phase: q, for: 3s, steps: [{kill: a}]}");
        assert!(all.iter().all(|one| one[0] > 0 && one[1..] == [3_000, 0]), "{all:?}");
        assert!(all.iter().any(|one| one[0] < 1_000) && all.iter().any(|one| one[0] > 4_000));
    }
}
