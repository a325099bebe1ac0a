//! The default scenario of a project: runs discovery in a child process.

use std::collections::BTreeMap;

use squall_discovery::{Discovery, DiscoveryOutcome, StartupRace};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_scenario::file::SystemManifests;
use squall_scenario::{Scenario, ScenarioPlan};
use xxhash_rust::xxh3::xxh3_128;

use crate::child::{Progress, Reporter};
use crate::examples::credentials;
use crate::{OpenError, Project, fingerprint, preliminary, project};

/// A system, and the requests that work against it.
pub struct DefaultScenario {
    plan: ScenarioPlan,
    pub(crate) discovery: Discovery,
}

impl DefaultScenario {
    /// Runs discovery if the scenario needs it. After a startup race, repeats it with a delay.
    pub fn discover(project: &Project) -> Result<Option<Self>, OpenError> {
        if !project.needs_discovery() {
            return Ok(None);
        }
        project.check_sandbox()?;
        let (plan, programs) = (project.base().clone(), &project.programs);
        let outcome = run(&plan, project)?;
        if let DiscoveryOutcome::NoWorkingRequest(record) = &outcome
            && let Some(race) = StartupRace::find(record)
            && let Ok(plan) = project::plan(race.avoid(&plan), programs)
            && let DiscoveryOutcome::Found(mut discovery) = run(&plan, project)?
        {
            race.report(&mut discovery);
            return Ok(Some(Self { plan, discovery: *discovery }));
        }
        match outcome {
            DiscoveryOutcome::Found(discovery) => Ok(Some(Self { plan, discovery: *discovery })),
            DiscoveryOutcome::NoWorkingRequest(record) => Err(OpenError::NoWorkingRequest(record)),
        }
    }

    /// Returns a scenario whose request is not known to work.
    pub fn unverified(plan: &ScenarioPlan) -> Self {
        Self { plan: plan.clone(), discovery: Discovery::unverified(plan) }
    }

    /// Returns the scenario for the simulation or for a real platform. If the project is explored,
    /// generated faults replace its experiments.
    pub fn scenario(&self, project: &Project, is_simulated: bool) -> Result<Scenario, Diagnostics> {
        let result = self.discovery.scenario(&self.plan, is_simulated);
        let mut scenario = result.map_err(|errors| self.plan.secrets.masked_errors(errors))?;
        if project.selection.explore {
            scenario.replace_experiments();
            scenario.system.discard_unsynced = self.plan.scenario.system.discard_unsynced;
        }
        Ok(scenario)
    }
}

/// Fails if a client uses a name that resolves only inside a cluster.
pub(crate) fn check_reachable(scenario: &Scenario) -> Result<(), Diagnostics> {
    let mut urls = scenario.clients.iter().flat_map(|one| one.requests()).map(|one| &one.url.value);
    match (&scenario.system.manifests, urls.find(|url| url.host != "localhost")) {
        (SystemManifests::Kubernetes(_), Some(url)) => {
            let message = format!("clients cannot reach {} from outside a real cluster", url.host);
            let help = "run `squall init`, add `forward: {8080: svc/NAME:PORT}` under `system`, and \
                        request http://localhost:8080";
            Err(Diagnostic::at(Origin::new(scenario.file.clone(), 0), message).help(help).into())
        }
        _ => Ok(()),
    }
}

/// Runs discovery unless its result is cached, and prints the requests that failed.
fn run(plan: &ScenarioPlan, project: &Project) -> Result<DiscoveryOutcome, OpenError> {
    let variables = plan.client_variables(&plan.inputs.directory);
    let examples = &project.examples.examples;
    let credentials = credentials(&examples.requests);

    let simulate = |reporter: Reporter| {
        let mut outcome = squall_discovery::discover(
            plan,
            variables.clone(),
            examples.clone(),
            squall_service::exec,
            move |percent, activity| reporter.send(&Progress::Activity(percent, activity.into())),
        )?;
        match (&credentials, &mut outcome) {
            (Some(secrets), DiscoveryOutcome::NoWorkingRequest(record)) => {
                secrets.mask(&mut **record)
            }
            (Some(secrets), DiscoveryOutcome::Found(found)) => secrets.mask(&mut found.evidence),
            (None, _) => {}
        }
        Ok(outcome)
    };

    // The result contains the credentials of the examples.
    let is_cached = project.is_from_files && credentials.is_none();
    let key = is_cached.then(|| cache_key(plan, project, &variables)).flatten();
    let is_reusable = |it: &DiscoveryOutcome| matches!(it, DiscoveryOutcome::Found(it) if it.unsupported.is_empty());
    let outcome = preliminary::cached("discovery", key, is_reusable, || {
        preliminary::run(&*project.frontend, "starting the system", simulate)
    });

    let outcome = outcome.map_err(|error| {
        let error = plan.secrets.masked(&error);
        OpenError::Simulator(format!("the run that looks for working requests failed: {error}"))
    })?;
    if let DiscoveryOutcome::Found(found) = &outcome {
        for text in &found.evidence {
            project.frontend.print(&format!("warning: a request fails without faults: {text}"));
        }
    }
    Ok(outcome)
}

fn cache_key(
    plan: &ScenarioPlan,
    project: &Project,
    variables: &BTreeMap<String, String>,
) -> Option<u128> {
    let mut plan = plan.clone();
    project.examples.add_inputs(&mut plan);
    let requests = Vec::from_iter(project.selection.requests.iter().map(|it| &it.value));
    Some(fingerprint::digest(&plan)? ^ xxh3_128(format!("{requests:?} {variables:?}").as_bytes()))
}
