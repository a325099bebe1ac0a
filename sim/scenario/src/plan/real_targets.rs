//! Finds the steps that need a container's real program: a signal, a command that its emulator
//! would reject or not observe, a failpoint at a syscall, or damage to its files.

use squall_container::commands;
use squall_container::resolve::ContainerSpec;
use squall_fault::ProcessSignal;
use squall_host::{Diagnostic, Origin, pattern};

use super::ProgramRegistry;
use crate::file::{Failpoint, FailpointEvent, Fault, ProcessAction, Scenario, StepAction};

/// Emulators that only shut down gracefully, whereas their programs also have a fast shutdown.
const PROXIES: [&str; 2] = ["haproxy", "nginx"];

/// Describes the first step that targets `container` and that `emulator` does not support.
pub(super) fn unsupported_step(
    scenario: &Scenario,
    programs: &ProgramRegistry,
    container: &ContainerSpec<'_>,
    emulator: &str,
) -> Option<Diagnostic> {
    let is_target = |target: &str| is_target(scenario, &container.name, target);
    scenario.phases.iter().flat_map(|phase| &phase.steps).find_map(|step| {
        let needs_guest = |when: &Failpoint| {
            let is_observed =
                is_target(&when.target) || pattern::text(&when.target, &container.name);
            is_observed
                && (step.stall().is_some() || matches!(when.event, FailpointEvent::Syscall(_)))
        };
        let what = match &step.action {
            _ if step.when.as_ref().is_some_and(needs_guest) => "this failpoint".to_owned(),
            StepAction::Fault(Fault::Damage(damage), targets)
                if targets.names().iter().any(|it| is_target(it)) =>
            {
                format!("`{}`", damage.name())
            }
            StepAction::Exec(exec) if is_target(&exec.target) => {
                let is_rejected = (programs.check_command)(&exec.command).is_err();
                let rejected = is_rejected.then(|| format!("the command `{}`", exec.label()));
                let files = || (container.files)().into_keys().collect();
                rejected.or_else(|| commands::unobserved_change(&exec.command, files))?
            }
            StepAction::Fault(Fault::Process(ProcessAction::Signal(signal)), targets)
                if targets.names().iter().any(|target| is_target(target))
                    && !is_emulated(*signal, emulator) =>
            {
                signal.to_string()
            }
            _ => return None,
        };
        let message = format!("the {emulator} emulator does not support {what}");
        Some(Diagnostic::at(Origin::new(scenario.file.clone(), step.line), message))
    })
}

fn is_emulated(signal: ProcessSignal, program: &str) -> bool {
    signal == ProcessSignal::KILL || signal.is_termination() && !PROXIES.contains(&program)
}

/// Returns true if a step's target may be a container of this service or workload.
fn is_target(scenario: &Scenario, unit: &str, target: &str) -> bool {
    let roles = scenario.roles.iter().filter(|role| role.name.value == target);
    let mut patterns = roles.flat_map(|role| &role.among);
    let is_replica = |(name, number): (&str, &str)| name == unit && number.parse::<u32>().is_ok();
    target == unit
        || target.rsplit_once('-').is_some_and(is_replica)
        || patterns.any(|among| pattern::text(&among.value, unit))
}
