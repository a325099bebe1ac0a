//! Keeps the default stub from deciding a verdict that depends on the user's own code.
//!
//! The stub replaces a service whose image is missing. It responds to every request and never
//! exits, so a test must neither run against it nor be replaced by it, unless the scenario selects
//! it explicitly.

use squall_container::images::SHELL_PROGRAM;
use squall_container::{REAL, SKIPPED, STUB};
use squall_host::Diagnostics;
use squall_yaml::FileProblems;

use super::{ManifestSource, PlannedSystem, ProgramRegistry, cluster, harness};
use crate::file::{PropertyCondition, Scenario, ScenarioProgram};
use crate::servers::{command_line, may_be_test};

/// Plans `system` again if a default stub would affect a test. Also returns the services that may
/// be tests and remain stubs, because nothing else can run them.
pub(super) fn replace(
    system: PlannedSystem,
    scenario: &mut Scenario,
    manifest: ManifestSource<'_>,
    programs: &ProgramRegistry,
) -> Result<(PlannedSystem, Vec<String>), Diagnostics> {
    let outline = system.outline();
    // A job whose default is the stub is partly skipped instead.
    let mut units = outline.units.iter();
    let may_have_stub =
        units.any(|unit| unit.is_job || unit.programs.iter().any(|program| program == STUB));
    if !may_have_stub || programs.default_program != Some(STUB) || programs.is_for_real_platform() {
        return Ok((system, Vec::new()));
    }
    let plan = |scenario: &Scenario, default| {
        let programs = ProgramRegistry { default_program: Some(default), ..programs.clone() };
        let mut problems = FileProblems::new(scenario.file.clone());
        let system = cluster::plan(scenario, manifest, &programs, &mut problems);
        problems.finish(system)
    };
    if has_tests(scenario) || harness::has_templates(scenario, &system, &outline) {
        let system = plan(scenario, REAL).map_err(|mut errors: Diagnostics| {
            errors.0.iter_mut().for_each(|error| error.add_help(NO_DEFAULT_STUB));
            errors
        })?;
        return Ok((system, Vec::new()));
    }
    let PlannedSystem::Compose(compose) = &system else {
        return Ok((system, Vec::new()));
    };
    let all = compose.services.iter().map(|service| service.as_written());
    let stubs = compose.services.iter().filter(|service| service.program == STUB);
    let mut tests: Vec<_> = stubs.filter(|one| may_be_test(one, all.clone())).collect();
    // A stub that the scenario selects stays one under another default.
    if !tests.is_empty()
        && let Ok(PlannedSystem::Compose(other)) = plan(scenario, SKIPPED)
    {
        let stubs = other.services.iter().filter(|service| service.program == STUB);
        tests.retain(|test| stubs.clone().all(|stub| stub.name != test.name));
    }
    let (supported, remaining): (Vec<_>, Vec<_>) = tests.into_iter().partition(|test| {
        let line = command_line(test);
        !line.is_empty() && (programs.check_command)(&line).is_ok()
    });
    let remaining = remaining.iter().map(|test| test.name.clone()).collect();
    if supported.is_empty() {
        return Ok((system, remaining));
    }
    for test in supported {
        let shell = ScenarioProgram::named(0, SHELL_PROGRAM);
        scenario.system.programs.insert(test.name.clone(), shell);
    }
    Ok((plan(scenario, STUB)?, remaining))
}

const NO_DEFAULT_STUB: &str = "tests do not run against the stub by default: provide the image, \
    install the service's command and list the service in `real`, or select the stub with \
    `stub: [SERVICE]` under `system`";

/// Returns true if the scenario has a workload, test commands, or a property that runs a command.
fn has_tests(scenario: &Scenario) -> bool {
    let mut conditions = scenario.properties.iter().map(|property| &property.condition);
    scenario.has_workload()
        || !scenario.commands.is_empty()
        || scenario.exec_commands().any(|exec| exec.driver.is_some())
        || conditions.any(|condition| matches!(condition, PropertyCondition::Command { .. }))
}
