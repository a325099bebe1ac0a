//! Experiments: the phases of a scenario that can be selected and tested independently.

use std::time::Duration;

use squall_fault::KubectlVerb;
use squall_host::{Diagnostic, Diagnostics};
use squall_yaml::{FileProblems, suggestion};

use super::{
    ExploreBudget, Fault, FaultTargets, PhaseLength, Scenario, ScenarioPhase, ScenarioStep,
    StepAction,
};

/// The duration of the phase that replaces the experiments if faults are generated.
const EXPLORATION: Duration = Duration::from_secs(30);

/// Experiments that differ only in the targets of their faults, and can run as one. Its name selects that experiment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExperimentGroup {
    pub name: String,
    /// The names of the experiments, in the order of the scenario.
    pub members: Vec<String>,
    /// The time from the start of one member to that of the next. If it is zero, their faults are simultaneous.
    pub interval: Duration,
}

impl ExperimentGroup {
    /// Returns the first member with the faults of all, and its index in `phases`.
    fn merge(&self, phases: &[ScenarioPhase]) -> Option<(usize, ScenarioPhase)> {
        let is_member = |it: &ScenarioPhase| it.is_experiment && self.members.contains(&it.name);
        let first = phases.iter().position(is_member)?;
        let mut merged = ScenarioPhase { name: self.name.clone().into(), ..phases[first].clone() };

        for (number, other) in (1..).zip(phases[first + 1..].iter().filter(|it| is_member(it))) {
            let start = self.interval * number;
            merged.length =
                PhaseLength::For(merged.length.fixed()?.max(start + other.length.fixed()?));
            if !start.is_zero() {
                let delayed = |it: &ScenarioStep| ScenarioStep { at: start + it.at, ..it.clone() };
                merged.steps.extend(other.steps.iter().map(delayed));
                continue;
            }
            for (own, step) in merged.steps.iter_mut().zip(&other.steps) {
                if let StepAction::Fault(_, FaultTargets::Hosts(hosts)) = &mut own.action
                    && let StepAction::Fault(_, targets) = &step.action
                {
                    hosts.extend(targets.names());
                }
            }
        }
        Some((first, merged))
    }
}

impl Scenario {
    /// Returns the groups of which the scenario has all members.
    pub fn groups(&self) -> Vec<ExperimentGroup> {
        let names = self.experiments();
        let mut groups = self.experiment_groups.clone();
        groups.retain(|it| it.members.iter().all(|member| names.contains(member)));
        groups
    }

    /// Returns the names that select an experiment, in order. A group precedes its first member.
    pub fn selectable_experiments(&self) -> Vec<String> {
        let groups = self.groups();
        let mut all = Vec::new();
        for name in self.experiments() {
            all.extend(groups.iter().filter(|it| it.members[0] == name).map(|it| it.name.clone()));
            all.push(name);
        }
        all
    }

    /// Returns the names of the experiments, in order.
    pub fn experiments(&self) -> Vec<String> {
        let all = self.phases.iter().filter(|phase| phase.is_experiment);
        all.map(|phase| phase.name.value.clone()).collect()
    }

    /// Removes the experiments that are not among `names`, and adds the groups that are.
    pub fn select_experiments(&mut self, names: &[String]) {
        for group in self.groups().iter().filter(|it| names.contains(&it.name)) {
            if let Some((index, merged)) = group.merge(&self.phases) {
                self.phases.insert(index, merged);
            }
        }
        self.experiment_groups.clear();

        let is_workload = |step: &mut ScenarioStep| matches!(&step.action, StepAction::Exec(exec) if exec.is_top_level_workload());
        let first = self.phases.first_mut().filter(|it| it.is_experiment);
        let workload =
            Vec::from_iter(first.into_iter().flat_map(|it| it.steps.extract_if(.., is_workload)));
        self.phases.retain(|it| !it.is_experiment || names.contains(&it.name));
        // A top-level workload starts with the first phase that runs.
        if let Some(first) = self.phases.first_mut() {
            first.steps.splice(0..0, workload);
        }
    }

    /// Fails unless each of `names` is that of an experiment.
    pub fn check_experiments(&self, names: &[String]) -> Result<(), Diagnostics> {
        let all = self.selectable_experiments();
        let Some(unknown) = names.iter().find(|name| !all.contains(name)) else { return Ok(()) };
        let error = Diagnostic::new(format!("{} has no experiment `{unknown}`", self.name));
        Err(if all.is_empty() { error } else { error.help(suggestion(unknown, &all)) }.into())
    }

    /// Replaces the experiments, if there are any, with one phase in which any fault may be generated.
    /// Those that change nothing become ordinary phases, so that their checks and their repeated commands remain.
    pub fn replace_experiments(&mut self) {
        if self.phases.iter().any(|phase| phase.is_experiment) {
            let changes_nothing = |it: &ScenarioPhase| {
                it.load.is_empty()
                    && it.length.write().is_none()
                    && it.steps.iter().all(|step| step.action.is_repeated_command())
            };
            self.phases.retain(|it| !it.is_experiment || changes_nothing(it));
            self.phases.iter_mut().for_each(|phase| phase.is_experiment = false);
            let phase = ScenarioPhase::new("random faults", PhaseLength::For(EXPLORATION));
            self.phases.push(ScenarioPhase { explore: Some(ExploreBudget::default()), ..phase });
        }
    }
}

impl ScenarioPhase {
    /// Returns true if the phase has expectations, or commands whose exit status is checked. A repeated command is load.
    pub(crate) fn has_checks(&self) -> bool {
        !self.expect.is_empty() || self.commands().any(|exec| exec.every.is_none())
    }

    /// Returns true if healing does not undo one of its steps, which would then affect later experiments.
    pub fn has_lasting_effect(&self) -> bool {
        let mut faults = self.steps.iter().filter_map(|step| step.action.fault());
        faults.any(|it| {
            it.can_corrupt_data()
                || matches!(
                    it,
                    Fault::Scale(_) | Fault::Deploy(_) | Fault::Kubectl(KubectlVerb::Drain)
                )
        })
    }
}

/// Reports ordinary phases that follow an experiment or leave a fault active, and experiments with the same name.
pub(super) fn check(phases: &[ScenarioPhase], problems: &mut FileProblems) {
    let first = phases.iter().position(|phase| phase.is_experiment).unwrap_or(phases.len());
    if first < phases.len() {
        check_preparation(&phases[..first], problems);
    }
    for (index, ScenarioPhase { name, is_experiment, .. }) in phases.iter().enumerate().skip(first)
    {
        if !is_experiment {
            let help = "move it before the first experiment, or write `experiment:`";
            problems.add_with_help(name.line, "a phase cannot follow an experiment", help);
        } else if phases[first..index].iter().any(|other| other.name.value == name.value) {
            let message = format!("two experiments are named `{}`", name.value);
            problems.add_with_help(name.line, message, "rename one");
        }
    }
}

/// Reports each fault that the phases before an experiment leave active.
pub(super) fn check_preparation(phases: &[ScenarioPhase], problems: &mut FileProblems) {
    for step in phases.iter().flat_map(|it| &it.steps) {
        if step.action.is_fault() && step.action.can_be_undone() && step.duration.is_none() {
            let message = "this fault would last only until the end of the first experiment";
            let help = "add `for`, or add the step to each experiment";
            problems.add_with_help(step.line, message, help);
        }
    }
}

impl StepAction {
    /// Returns true for an `exec` step with `every`.
    pub fn is_repeated_command(&self) -> bool {
        matches!(self, Self::Exec(exec) if exec.every.is_some())
    }
}
