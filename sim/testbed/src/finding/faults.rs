//! Identifies faults by their kinds and targets, without their times and strengths.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::{Fault, Summary, Verdict};
use squall_scenario::file::{
    EVENT_CALL, EVENT_CONTAINER, EVENT_PEER, FailpointEvent, FaultTargets, ScenarioStep, StepAction,
};
use squall_scenario::{Scenario, ScenarioPlan};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FaultTarget {
    /// See [`Fault::kind_name`]. For a command or chaos documents, the whole action.
    pub kind: String,
    /// One service, or those at the ends of links. A role or a pattern has its own name.
    pub services: BTreeSet<String>,
}

/// Returns the faults of a scenario that has the system of `plan`.
pub(super) fn of(scenario: &Scenario, plan: &ScenarioPlan) -> BTreeSet<FaultTarget> {
    scenario.steps().flat_map(|step| of_step(step, plan)).collect()
}

/// Returns the faults of a failed run. If an experiment failed, omits those of the other experiments.
pub(super) fn of_failure(plan: &ScenarioPlan, summary: &Summary) -> BTreeSet<FaultTarget> {
    match summary.experiments.last().filter(|it| it.verdict == Verdict::Failed) {
        Some(last) => of_experiment(&plan.scenario, &last.name, plan),
        None => of(&plan.scenario, plan),
    }
}

/// Like [`of`], without the other experiments.
pub(super) fn of_experiment(
    scenario: &Scenario,
    name: &str,
    plan: &ScenarioPlan,
) -> BTreeSet<FaultTarget> {
    let mut scenario = scenario.clone();
    scenario.select_experiments(&[name.to_owned()]);
    of(&scenario, plan)
}

/// Removes these faults from a scenario.
pub(super) fn remove(scenario: &mut Scenario, faults: &BTreeSet<FaultTarget>, plan: &ScenarioPlan) {
    for phase in &mut scenario.phases {
        phase.steps.retain_mut(|step| {
            let remains = Vec::from_iter(of_step(step, plan).iter().map(|it| !faults.contains(it)));
            if let StepAction::Fault(_, FaultTargets::Hosts(names)) = &mut step.action {
                let mut remains = remains.iter();
                names.retain(|_| remains.next() != Some(&false));
            }
            remains.is_empty() || remains.contains(&true)
        });
    }
}

/// Returns one fault for each host that a step names, or else one for the whole step.
fn of_step(step: &ScenarioStep, plan: &ScenarioPlan) -> Vec<FaultTarget> {
    let target = |kind: &str, names: &[String]| FaultTarget {
        kind: kind.to_owned(),
        services: names.iter().flat_map(|name| services(name, step, plan)).collect(),
    };
    let StepAction::Fault(fault, targets) = &step.action else {
        let action = ScenarioStep { at: Duration::ZERO, duration: None, ..step.clone() };
        return Vec::from_iter(step.action.is_fault().then(|| target(&action.to_string(), &[])));
    };

    let names = Vec::from_iter(targets.names().into_iter().map(|name| name.value));
    match (fault, targets) {
        (Fault::Stall(_), _) => vec![target(&fault.kind_name(), &[EVENT_CONTAINER.to_owned()])],
        _ if !fault.is_disruptive() => Vec::new(),
        (_, FaultTargets::Links(_)) => vec![target(&fault.kind_name(), &names)],
        _ => names.chunks(1).map(|name| target(&fault.kind_name(), name)).collect(),
    }
}

/// Returns the services that a name in a step refers to.
fn services(name: &str, step: &ScenarioStep, plan: &ScenarioPlan) -> Vec<String> {
    let names = match (&step.when, name) {
        (Some(when), EVENT_CONTAINER) => vec![&*when.target.value],
        (Some(when), EVENT_PEER | EVENT_CALL) => {
            let FailpointEvent::Call(call) = &when.event else { return Vec::new() };
            let caller = (name == EVENT_CALL).then_some(&*when.target.value);
            caller.into_iter().chain([call.peer.as_ref().map_or(name, |it| &it.value)]).collect()
        }
        _ => vec![name],
    };

    let service = |name: &str| {
        let unit = plan.outline.units.iter().find(|it| it.pods.iter().any(|pod| pod == name));
        unit.map_or(name, |unit| &unit.name).to_owned()
    };
    names.into_iter().map(service).collect()
}

impl fmt::Display for FaultTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind)?;
        self.services.iter().try_for_each(|service| write!(f, " {service}"))
    }
}
