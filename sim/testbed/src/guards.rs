//! Restricts what is generated for Docker or Kubernetes, where a run can affect other systems. The
//! command and Rust tests both use these functions.

use squall_discovery::Discovery;
use squall_host::Diagnostics;
use squall_scenario::{ProgramRegistry, Scenario};

use crate::discovery::check_reachable;
use crate::{DefaultScenario, OpenError, Project};

/// Returns the registry that plans for a real platform, with the permissions and invariants of `programs`.
pub fn real_registry(programs: &ProgramRegistry) -> ProgramRegistry {
    let mut registry = ProgramRegistry::for_real_platform();
    registry.invariants = programs.invariants.clone();
    registry.permissions = programs.permissions.clone();
    registry
}

/// Returns `project` as it may run on a real platform.
///
/// `default` is the result of its discovery, and `upgraded` is the simulated project that adds the
/// upgrade of `--from`. If either changes the scenario, `plan` returns the project for the new one.
pub(crate) fn guard(
    mut project: Project,
    default: Option<&DefaultScenario>,
    upgraded: Option<&Project>,
    plan: impl FnOnce(&Project, Scenario) -> Result<Project, Diagnostics>,
) -> Result<Project, OpenError> {
    let mut scenario = Scenario::clone(&project.base().scenario);
    if let Some(default) = default {
        scenario = default.scenario(&project, false)?;
        check_reachable(&scenario)?;
    }
    if let Some(upgraded) = upgraded {
        let nothing = Discovery::default();
        let found = default.map_or(&nothing, |default| &default.discovery);
        scenario = upgraded.add_upgrade(scenario, found, false)?;
    }
    if default.is_some() || upgraded.is_some() {
        project = plan(&project, scenario)?;
    }

    if project.generator.exclude_implicit_node_faults() && project.selection.explore {
        project.frontend.print(
            "note: `drain` and `power_off` are generated on a cluster only if `explore.faults` lists them, \
             so a seed may have other faults in the simulation",
        );
    }
    Ok(project)
}
