//! The one function that decides which scenario runs. It reads no file and starts nothing.

#[cfg(test)]
mod tests;

use squall_host::Diagnostics;
use squall_scenario::file::SystemManifests;
use squall_scenario::{Scenario, ScenarioPlan};

use crate::{Discovery, Upgrade, own_load};

/// The results of the runs that precede the scenario.
#[derive(Default)]
pub struct Probes {
    /// Set if the scenario gets the default experiments.
    pub discovery: Option<Discovery>,
    /// The plan of [`Upgrade::preparation`], if an upgrade is tested.
    pub upgrade: Option<ScenarioPlan>,
}

/// The kind of run that a scenario is for.
#[derive(Clone, Copy, Debug)]
pub struct Goal {
    pub is_simulated: bool,
    /// Whether generated faults replace the experiments.
    pub explores: bool,
}

/// The result of [`generate`].
#[derive(Debug)]
pub struct GeneratedScenario {
    pub scenario: Scenario,
    /// What the platform's restrictions have changed, if the user would not expect it.
    pub note: Option<&'static str>,
}

/// Returns the scenario to run for the user's scenario in `plan`. A run on a real platform can affect other
/// systems, so it gets no writes without permission, and no faults of nodes unless they are listed.
///
/// # Errors
///
/// Fails if a scenario cannot express a request, or if the platform cannot send one.
pub fn generate(
    plan: &ScenarioPlan,
    probes: &Probes,
    goal: Goal,
) -> Result<GeneratedScenario, Diagnostics> {
    let mut scenario = match &probes.discovery {
        Some(found) => with_default_experiments(plan, found, goal)
            .map_err(|errors| plan.secrets.masked_errors(errors))?,
        None => Scenario::clone(&plan.scenario),
    };

    let nothing = Discovery::default();
    let found = probes.discovery.as_ref().unwrap_or(&nothing);
    let upgrade = probes.upgrade.as_ref().map(|plan| Upgrade {
        plan,
        found,
        is_simulated: goal.is_simulated,
    });
    if let Some(upgrade) = upgrade.as_ref().filter(|_| !goal.explores) {
        scenario = upgrade.scenario();
    }
    own_load::repeat_command(&mut scenario, plan, &found.command);

    if goal.explores && probes.discovery.is_some() {
        scenario.replace_experiments();
        scenario.roles.clone_from(&plan.scenario.roles);
        scenario.system.discard_unsynced = plan.scenario.system.discard_unsynced;
    }
    if let Some(upgrade) = upgrade.as_ref().filter(|_| goal.explores) {
        upgrade.add_to_exploration(&mut scenario);
    }

    let omits_node_faults = !goal.is_simulated && scenario.exclude_implicit_node_faults();
    let note = (omits_node_faults && goal.explores).then_some(
        "`drain` and `power_off` are generated on a cluster only if `explore.faults` lists them, \
         so a seed may have other faults in the simulation",
    );
    Ok(GeneratedScenario { scenario, note })
}

fn with_default_experiments(
    plan: &ScenarioPlan,
    found: &Discovery,
    goal: Goal,
) -> Result<Scenario, Diagnostics> {
    let mut scenario = found.scenario(plan, goal)?;
    if !goal.is_simulated {
        check_reachable(&scenario, scenario.clients.len() - plan.scenario.clients.len())?;
    }

    // Without examples, a URL can still have a secret from a health check or an OpenAPI document.
    let requests = scenario.clients.iter().flat_map(|it| it.requests());
    let has_secret =
        requests.map(|it| &it.url.value.path).any(|path| plan.secrets.masked(path) != *path);
    if has_secret || found.has_examples {
        plan.conceal_requests(&mut scenario, squall_learn::GENERATED_PASSWORD);
    }
    Ok(scenario)
}

/// Fails if one of the first `generated` clients uses a name that resolves only inside a cluster.
fn check_reachable(scenario: &Scenario, generated: usize) -> Result<(), Diagnostics> {
    let mut urls = scenario.clients[..generated]
        .iter()
        .flat_map(|one| one.requests())
        .map(|one| &one.url.value);
    match (&scenario.system.manifests, urls.find(|url| url.host != "localhost")) {
        (SystemManifests::Kubernetes(_), Some(url)) => {
            let message = format!("clients cannot reach {} from outside a real cluster", url.host);
            let help = "run `squall init --expand`, add `forward: {8080: svc/NAME:PORT}` under `system`, \
                        and request http://localhost:8080";
            Err(scenario.diagnostic(0, message).help(help).into())
        }
        _ => Ok(()),
    }
}
