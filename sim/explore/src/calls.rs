//! Derives the scenarios in which one call fails, and the one in which those calls are found.

use std::time::Duration;

use squall_host::{Diagnostic, Origin};
use squall_record::Verdict;
use squall_record::calls::CallFault;
use squall_runner::call_inventory::fault_step;
use squall_scenario::Scenario;
use squall_scenario::file::{PhaseLength, ScenarioPhase, StepAction};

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
    // The end of a workload ends its faults, and the checks that follow wait for the recovery.
    if phase.length.workload().is_none() || index + 1 < count {
        let recovery = ScenarioPhase::new("after the failed call", PhaseLength::For(RECOVERY));
        scenario.phases.insert(index + 1, recovery);
    }
    Ok(())
}
