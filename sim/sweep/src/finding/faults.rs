//! Recognizes the faults of a saved finding in other runs, by their kinds and targets.

use std::collections::BTreeSet;

use squall_record::{RunRecord, TimedEvent};
use squall_scenario::Scenario;
use squall_scenario::file::{EVENT_CONTAINER, ScenarioStep};
use squall_testbed::Testbed;

#[derive(Clone)]
pub(super) struct SavedFaults {
    pub(super) steps: Vec<ScenarioStep>,
}

impl SavedFaults {
    pub(super) fn new(file: &Scenario) -> Self {
        Self { steps: file.steps().filter(|step| step.action.is_fault()).cloned().collect() }
    }

    /// Returns true if the run of `seed` has each saved fault, with any times and strengths. Also
    /// true if its faults are not generated, or not known without planning it.
    pub(super) fn are_planned(&self, testbed: &Testbed, seed: u64) -> bool {
        let generated = testbed.generated_faults(seed);
        let planned = || generated.iter().flatten().chain(testbed.base().scenario.steps());
        let is_planned = |saved: &ScenarioStep| {
            planned().any(|step| {
                let is_same_kind = match (saved.action.fault(), step.action.fault()) {
                    (Some(saved), Some(fault)) => saved.kind_name() == fault.kind_name(),
                    (None, None) => step.action.is_fault(),
                    _ => false,
                };
                is_same_kind && names(saved).is_subset(&names(step))
            })
        };
        generated.is_empty() || self.steps.iter().all(is_planned)
    }

    /// Returns true if each saved fault was injected in a run and had an effect.
    pub(super) fn had_effect(&self, record: &RunRecord) -> bool {
        let is_effective = |event: &&TimedEvent| {
            let mut all = record.summary.phases.iter().flat_map(|it| &it.ineffective_faults);
            !all.any(|it| it.id.map_or(it.at_us == event.at_us, |id| event.begins == Some(id)))
        };
        self.steps.iter().all(|step| {
            let names = names(step);
            let is_same_kind = |event: &&TimedEvent| match step.action.fault() {
                Some(saved) => {
                    event.event.fault().is_some_and(|it| saved.kind_name() == it.kind_name())
                }
                None => event.is_fault(),
            };
            let (named, others): (Vec<&TimedEvent>, Vec<&TimedEvent>) =
                record.events.iter().filter(is_same_kind).partition(|event| {
                    event.targets.iter().chain(&event.peers).any(|it| names.contains(it.as_str()))
                });
            // An event names the container that a role or a pattern resolved to.
            let events = if named.is_empty() { others } else { named };
            !record.summary.faults_had_no_effect && events.iter().any(is_effective)
        })
    }
}

/// Returns the targets of a step and of its failpoint.
fn names(step: &ScenarioStep) -> BTreeSet<String> {
    let mut action = step.action.clone();
    let targets = action.names_mut().into_iter().map(std::mem::take);
    let observed = step.when.iter().map(|when| when.target.value.clone());
    targets.chain(observed).filter(|name| name != EVENT_CONTAINER).collect()
}
