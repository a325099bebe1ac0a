//! Simplifies failpoints: removes the trigger, the stall or the delay, lowers `nth`, and shortens the stall.

use squall_scenario::file::{EVENT_CONTAINER, Failpoint, Fault, ScenarioStep, StepAction};

use super::{ShrinkSearch, numbers, structure};

pub(super) fn reduce(search: &mut ShrinkSearch<'_>) {
    for (phase, step) in structure::step_indices(&search.best) {
        search.simplify(
            |scenario| simpler(&scenario.phases[phase].steps[step]),
            |scenario, simpler| scenario.phases[phase].steps[step] = simpler,
        );
    }
}

/// Returns the complexity of a step's failpoint. A step that fires at a time has none.
pub(super) fn parts(step: &ScenarioStep) -> usize {
    step.when
        .as_ref()
        .map_or(0, |when| 1 + usize::from(when.stall.is_some()) + usize::from(when.delay.is_some()))
}

/// Returns the sum of a failpoint's `nth` and its stall in milliseconds.
pub(super) fn strength(step: &ScenarioStep) -> u128 {
    let stall = step.stall().unwrap_or_default();
    step.when.as_ref().map_or(0, |when| u128::from(when.nth) + stall.as_millis())
}

/// Returns simpler versions of a step, simplest first.
fn simpler(step: &ScenarioStep) -> Vec<ScenarioStep> {
    let Some(when) = &step.when else { return Vec::new() };
    let with = |when: Failpoint| ScenarioStep { when: Some(when), ..step.clone() };
    let mut all = Vec::from_iter(without_trigger(step, when));
    all.extend(when.stall.map(|_| with(Failpoint { stall: None, ..when.clone() })));
    all.extend(when.delay.map(|_| with(Failpoint { delay: None, ..when.clone() })));
    let mut counts = vec![1, 2, when.nth / 10, when.nth / 2];
    counts.retain(|nth| (1..when.nth).contains(nth));
    counts.sort_unstable();
    counts.dedup();
    all.extend(counts.into_iter().map(|nth| with(Failpoint { nth, ..when.clone() })));
    let stalls = step.stall().map(numbers::shorter).unwrap_or_default().into_iter();
    all.extend(stalls.filter(|stall| stall.as_millis() > 0).map(|stall| match step.action {
        StepAction::Fault(Fault::Stall(_), _) => ScenarioStep {
            action: StepAction::on_hosts(Fault::Stall(stall), Vec::new()),
            ..step.clone()
        },
        _ => with(Failpoint { stall: Some(stall), ..when.clone() }),
    }));
    all
}

/// Returns the step that fires at its `at`, if its action does not depend on the event.
fn without_trigger(step: &ScenarioStep, when: &Failpoint) -> Option<ScenarioStep> {
    let mut action = step.action.clone();
    for name in action.names_mut().into_iter().filter(|name| *name == EVENT_CONTAINER) {
        *name = Some(when.target.value.clone()).filter(|target| !target.contains('*'))?;
    }
    let needs_event = when.is_on_calls() || matches!(action.fault(), Some(Fault::Stall(_)));
    (!needs_event).then(|| ScenarioStep { when: None, action, ..step.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink::read_step;

    #[test]
    fn every_candidate_is_smaller_and_the_first_has_no_trigger() {
        let step = read_step("{when: {after: sync, nth: 40, in: a, stall: 1s}, kill: self}");
        let all = simpler(&step);
        assert_eq!(all[0].to_string(), "kill: a");
        assert!(all.iter().any(|it| it.when.as_ref().is_some_and(|when| when.nth == 1)));
        assert!(all.iter().all(|it| (parts(it), strength(it)) < (parts(&step), strength(&step))));
    }

    #[test]
    fn trigger_is_kept_if_the_action_depends_on_it() {
        for step in [
            "{when: {log: x, in: 'a*'}, kill: self}",
            "{when: {log: x, in: a}, stall: 1s}",
            "{when: {before: request, in: a}, kill: peer}",
        ] {
            assert!(simpler(&read_step(step)).iter().all(|it| it.when.is_some()));
        }
    }
}
