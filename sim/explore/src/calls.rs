//! Derives the scenarios in which one call fails, and the one in which those calls are found.

use std::time::Duration;

use squall_host::{Diagnostic, Origin, pattern};
use squall_record::Verdict;
use squall_record::calls::{CallFault, CallFaultKind};
use squall_runner::call_inventory::fault_step;
use squall_scenario::Scenario;
use squall_scenario::file::explore::ExploreFault;
use squall_scenario::file::{ExecStep, Located, PhaseLength, ScenarioPhase, StepAction};

use crate::layout::SystemLayout;

/// The time in which a call's fault ends and the system recovers, before the next phase starts.
const RECOVERY: Duration = Duration::from_secs(30);

/// Removes the faults of a scenario. Also removes its expectations, which are written for those
/// faults: one that allows no failed request would fail with any lost message.
pub(crate) fn remove_faults(scenario: &mut Scenario) {
    for phase in &mut scenario.phases {
        phase.steps.retain(|step| match &step.action {
            StepAction::Exec(exec) => exec.affects.is_none(),
            StepAction::Load(_) => true,
            StepAction::Fault(..) | StepAction::Chaos(_) | StepAction::Heal(_) => false,
        });
        phase.explore = None;
        phase.expect.clear();
    }
    scenario.expected_failures.clear();
    (scenario.verdict, scenario.finding, scenario.allow_failure) = (Verdict::Passed, None, None);
    scenario.allow_ineffective_faults = false;
}

/// Adds the step of a fault, and time to recover from it. The run is unchanged until the step fires.
pub(crate) fn add_fault(scenario: &mut Scenario, fault: &CallFault) -> Result<(), Diagnostic> {
    let (index, count) = (fault.call.phase, scenario.phases.len());
    let Some(phase) = scenario.phases.get_mut(index) else {
        let message = format!("invalid value `{fault}` for `--call-fault`: there is no such phase");
        return Err(Diagnostic::at(Origin::new(scenario.file.clone(), 0), message));
    };
    phase.steps.insert(0, fault_step(fault));
    if let CallFaultKind::PowerLoss(_, discard) = fault.kind {
        scenario.system.discard_unsynced = discard;
    }
    // The end of a workload ends its faults, and the checks that follow wait for the recovery.
    let has_workload = phase.length.workload().is_some() || scenario.generated_workload.is_some();
    if !has_workload || index + 1 < count {
        let recovery = ScenarioPhase::new("after the failed call", PhaseLength::For(RECOVERY));
        scenario.phases.insert(index + 1, recovery);
    }
    Ok(())
}

/// Returns the faults with which the syscalls of a service may be tested in a phase. If the scenario
/// has an `explore` budget, these are the kills and power losses that the phase's budget permits.
pub(crate) fn permitted_crashes(
    scenario: &Scenario,
    layout: &SystemLayout,
    phase: usize,
    service: &str,
) -> Vec<CallFaultKind> {
    let Some(unit) = layout.services.iter().find(|it| it.name == service) else {
        return Vec::new();
    };
    let phase = &scenario.phases[phase];
    let top_level = scenario.exec_commands().filter(|it| it.is_top_level_workload());
    // A crash would end the workload, whatever the system does.
    let runs_workload = top_level
        .chain(phase.length.workload())
        .any(|ExecStep { target, .. }| target.value == service || unit.pods.contains(target));
    let is_selected = |name: &Located<String>| {
        let role = layout.roles.iter().find(|role| role.name == name.value);
        pattern::text(name, service)
            || role.is_some_and(|role| role.among.iter().any(|it| unit.pods.contains(it)))
    };
    let permits = |fault: ExploreFault| match &phase.explore {
        Some(budget) => {
            let is_default = budget.services.is_empty() && !layout.untargeted.contains(service);
            budget.kinds().contains(&fault)
                && (is_default || budget.services.iter().any(is_selected))
        }
        None => scenario.phases.iter().all(|other| other.explore.is_none()),
    };
    let kinds = CallFaultKind::STORAGE.into_iter().filter(|kind| match kind {
        _ if runs_workload || unit.is_job => false,
        CallFaultKind::PowerLoss(..) => !layout.shares_nodes && permits(ExploreFault::PowerOff),
        _ => permits(ExploreFault::Kill),
    });
    kinds.collect()
}
