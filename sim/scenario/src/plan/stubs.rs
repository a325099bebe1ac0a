//! Keeps the default stub from deciding a verdict that depends on the user's own code.
//!
//! The stub replaces a service whose image is missing. It responds to every request and never
//! exits, so a test must neither run against it nor be replaced by it, unless the scenario selects
//! it explicitly.

use squall_compose::ComposeProject;
use squall_container::StubPolicy;

use super::{PlannedSystem, harness};
use crate::file::Scenario;
use crate::servers::may_be_test;

/// Returns the limits that the scenario's tests put on the default stub.
pub(super) fn policy(scenario: &Scenario) -> StubPolicy<'static> {
    let templates = scenario.antithesis.templates.as_ref();
    StubPolicy {
        is_forbidden: has_tests(scenario) || templates.is_some_and(|names| !names.is_empty()),
        test_directory: templates.is_none().then_some(harness::TEMPLATES),
        possible_tests: &[],
    }
}

/// Returns the names of the services that may be tests.
pub(super) fn possible_tests(project: &ComposeProject) -> Vec<String> {
    let tests = project.services.iter().filter(|one| may_be_test(one, project.services.iter()));
    tests.map(|service| service.name.clone()).collect()
}

/// Returns the services that may be tests but are default stubs, because nothing else can run them.
pub(super) fn stubbed_tests(system: &PlannedSystem) -> Vec<String> {
    let PlannedSystem::Compose(compose) = system else {
        return Vec::new();
    };
    let all = compose.services.iter().map(|service| service.as_written());
    let stubs =
        compose.services.iter().filter(|one| one.implementation.is_stub() && !one.is_selected);
    stubs.filter(|one| may_be_test(one, all.clone())).map(|one| one.name.clone()).collect()
}

/// Returns true if the scenario has a workload, test commands, or a property that runs a command.
fn has_tests(scenario: &Scenario) -> bool {
    scenario.has_workload()
        || !scenario.commands.is_empty()
        || scenario.exec_commands().any(|exec| exec.driver.is_some())
        || scenario.property_commands().next().is_some()
}
