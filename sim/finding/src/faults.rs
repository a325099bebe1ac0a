//! Identifies faults by their kinds and targets, without their times and strengths.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_record::{Fault, Summary, Verdict};
use squall_scenario::file::{
    EVENT_CALL, EVENT_CONTAINER, EVENT_PEER, FailpointEvent, FaultTargets, LinkEnd, Links,
    ScenarioStep, StepAction,
};
use squall_scenario::{Scenario, ScenarioPlan};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FaultTarget {
    /// See [`Fault::kind_name`]. For a command or chaos documents, the whole action.
    pub kind: String,
    /// One service, or those at the ends of a link. A role or a pattern has its own name.
    pub services: BTreeSet<String>,
}

/// Returns the faults of a scenario that has the system of `plan`.
pub(crate) fn of(scenario: &Scenario, plan: &ScenarioPlan) -> BTreeSet<FaultTarget> {
    scenario.steps().flat_map(split).filter_map(|step| of_step(&step, plan)).collect()
}

/// Returns the faults of a failed run. If an experiment failed, omits those of the other experiments.
pub(crate) fn of_failure(plan: &ScenarioPlan, summary: &Summary) -> BTreeSet<FaultTarget> {
    match summary.experiments.last().filter(|it| it.verdict == Verdict::Failed) {
        Some(last) => of_experiment(&plan.scenario, &last.name, plan),
        // It failed during startup.
        None if summary.experiments.is_empty() && !plan.scenario.experiments().is_empty() => {
            BTreeSet::new()
        }
        None => of(&plan.scenario, plan),
    }
}

/// Like [`of`], without the other experiments.
pub(crate) fn of_experiment(
    scenario: &Scenario,
    name: &str,
    plan: &ScenarioPlan,
) -> BTreeSet<FaultTarget> {
    let mut scenario = scenario.clone();
    scenario.select_experiments(&[name.to_owned()]);
    of(&scenario, plan)
}

/// Removes these faults from a scenario.
pub(crate) fn remove(scenario: &mut Scenario, faults: &BTreeSet<FaultTarget>, plan: &ScenarioPlan) {
    let remains = |step: &ScenarioStep| of_step(step, plan).is_none_or(|it| !faults.contains(&it));
    for phase in &mut scenario.phases {
        for step in std::mem::take(&mut phase.steps) {
            let parts = split(&step);
            if parts.iter().all(remains) {
                phase.steps.push(step);
            } else {
                phase.steps.extend(parts.into_iter().filter(remains));
            }
        }
    }
}

/// Returns one step for each host, or each pair of link ends, that a step names.
fn split(step: &ScenarioStep) -> Vec<ScenarioStep> {
    let StepAction::Fault(fault, targets) = &step.action else { return vec![step.clone()] };
    let each = |end: &LinkEnd| match end {
        Some(names) => Vec::from_iter(names.chunks(1).map(|name| Some(name.to_vec()))),
        None => vec![None],
    };

    let mut parts = Vec::new();
    match targets {
        FaultTargets::Hosts(names) if names.is_empty() => parts.push(targets.clone()),
        FaultTargets::Hosts(names) => {
            parts.extend(names.chunks(1).map(|name| FaultTargets::Hosts(name.to_vec())));
        }
        FaultTargets::Links(links) => {
            for from in each(&links.from) {
                let link = |to| FaultTargets::Links(Links { from: from.clone(), to, ..*links });
                parts.extend(each(&links.to).into_iter().map(link));
            }
        }
    }

    let actions = parts.into_iter().map(|part| StepAction::Fault(fault.clone(), part));
    actions.map(|action| ScenarioStep { action, ..step.clone() }).collect()
}

/// Returns the fault of a step that has been [`split`].
fn of_step(step: &ScenarioStep, plan: &ScenarioPlan) -> Option<FaultTarget> {
    let StepAction::Fault(fault, targets) = &step.action else {
        let action = ScenarioStep { at: Duration::ZERO, duration: None, ..step.clone() };
        let target = FaultTarget { kind: plan.masked_step(action), services: BTreeSet::new() };
        return step.action.is_fault().then_some(target);
    };

    let names = match fault {
        Fault::Stall(_) => vec![EVENT_CONTAINER.to_owned()],
        _ if !fault.is_disruptive() => return None,
        _ => targets.names().into_iter().map(|name| name.value).collect(),
    };
    let services = names.iter().flat_map(|name| services(name, step, plan)).collect();
    Some(FaultTarget { kind: fault.kind_name(), services })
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
