//! Adds the user's own phases, clients and command to the default experiments.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_scenario::file::{
    ExecStep, LoadChange, PhaseLength, REPEATED_TIMEOUT, ScenarioPhase, ScenarioStep, StepAction,
};
use squall_scenario::{Scenario, ScenarioPlan};

use crate::experiment::{SECOND, round_up, step};

/// The time before the user's load begins, in which servers without a health check can begin to listen.
pub(crate) const WARM_UP: Duration = Duration::from_secs(20);

/// The most executions of a short command in a long experiment. Each starts a process.
const EXECUTIONS_MAX: u32 = 16;

/// The time that an execution may take in addition to its experiment and to twice its duration without faults.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(60);

/// One execution of the user's command without faults.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CommandTiming {
    pub(crate) duration: Duration,
    /// For each service, the middle of the period in which it had calls because of the command, from the start
    /// of the command. It can follow the end, as for a queue's consumer.
    pub(crate) peaks: BTreeMap<String, Duration>,
}

/// Returns the phases before the experiments: a warm-up without the user's load, the user's phases, and one
/// execution of the command, so that every experiment has earlier writes to lose.
pub(crate) fn preparation(written: &Scenario, warm_up: Duration) -> Vec<ScenarioPhase> {
    let mut phases = vec![ScenarioPhase::new("warm-up", PhaseLength::For(warm_up))];
    if written.is_starter {
        return phases;
    }
    phases.extend(written.phases.iter().filter(|it| !it.is_experiment).cloned());
    phases.extend(single_execution(written).map(|it| ScenarioPhase::new("workload", it)));

    let active = Vec::from_iter(written.clients.iter().filter(|it| !it.idle));
    if !active.is_empty() {
        let load = |change| active.iter().map(move |it| (it.name.value.clone(), change));
        if phases.len() == 1 {
            phases.push(ScenarioPhase::new("load", PhaseLength::For(SECOND)));
        }
        phases[0].load.extend(load(LoadChange::Off));
        phases[1].load.splice(0..0, load(LoadChange::On));
    }
    phases
}

/// Returns the length of a phase that runs the user's command once.
pub(crate) fn single_execution(written: &Scenario) -> Option<PhaseLength> {
    let exec = written.default_workload()?.clone();
    let within = exec.within.or(Some(REPEATED_TIMEOUT.into()));
    Some(PhaseLength::Workload(ExecStep { within, tolerates_faults: false, ..exec }))
}

/// Makes each experiment of `scenario` repeat the command of the user's scenario in `plan`. The first fault of a
/// generated experiment occurs while its target handles the first execution.
pub(crate) fn repeat_command(scenario: &mut Scenario, plan: &ScenarioPlan, timing: &CommandTiming) {
    let Some(command) = plan.scenario.default_workload() else { return };
    let written = plan.scenario.experiments();

    for phase in scenario.phases.iter_mut().filter(|it| it.is_experiment) {
        let mut start = Duration::ZERO;
        let fault = phase.steps.iter().find(|it| it.action.fault().is_some());
        if let Some(fault) = fault.filter(|_| !written.contains(&phase.name)) {
            let peak = timing.peak(fault, plan);
            start = fault.at.saturating_sub(peak);
            let late = peak.saturating_sub(fault.at);
            delay(phase, late);
        }

        let length = phase.length.fixed().unwrap_or_default();
        let every = round_up(length / EXECUTIONS_MAX, SECOND).max(SECOND);
        let within = round_up(length + 2 * timing.duration, SECOND) + TIMEOUT_MARGIN;
        let exec = ExecStep {
            every: Some(every.into()),
            within: command.within.or(Some(within.into())),
            ..command.clone()
        };
        phase.steps.insert(0, step(start, StepAction::Exec(exec)));
    }
}

impl CommandTiming {
    /// Returns the peak of the first target of a fault, or else the middle of the command.
    fn peak(&self, fault: &ScenarioStep, plan: &ScenarioPlan) -> Duration {
        let mut names = Vec::from_iter(fault.when.iter().map(|it| it.target.clone()));
        if let StepAction::Fault(_, targets) = &fault.action {
            names.extend(targets.names());
        }
        let peak = names.iter().find_map(|name| {
            let mut units = plan.outline.units.iter();
            let unit = units.find(|it| it.name == name.value || it.pods.contains(name))?;
            self.peaks.get(&unit.name).copied()
        });
        round_up(peak.unwrap_or(self.duration / 2), Duration::from_micros(100))
    }
}

fn delay(phase: &mut ScenarioPhase, time: Duration) {
    phase.steps.iter_mut().for_each(|step| step.at += time);
    if let PhaseLength::For(length) = &mut phase.length {
        *length += round_up(time, Duration::from_millis(1));
    }
}
