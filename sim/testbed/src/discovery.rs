//! The default scenario of a project: runs discovery in a child process.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_check::verdict::{Control, ControlResult};
use squall_discovery::{Discovery, DiscoveryOutcome, StartupRace};
use squall_explore::BASELINE_SEED;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::RunRecord;
use squall_runner::RunOptions;
use squall_scenario::file::SystemManifests;
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan};
use xxhash_rust::xxh3::xxh3_128;

use crate::child::{Progress, Reporter};
use crate::examples::credentials;
use crate::run::simulate_control;
use crate::{OpenError, Project, fingerprint, preliminary, project};

/// A system, and the requests that work against it.
pub struct DefaultScenario {
    plan: ScenarioPlan,
    pub(crate) discovery: Discovery,
}

/// The result of discovery, followed by the record of its negative control if that has passed.
type Outcome = (DiscoveryOutcome, Option<Box<RunRecord>>);

impl DefaultScenario {
    /// Runs discovery if the scenario needs it. Fails if the experiments could show nothing.
    pub fn discover(project: &Project) -> Result<Option<Self>, OpenError> {
        match Self::discover_for_editing(project)? {
            Some((_, Some(error))) => Err(error),
            found => Ok(found.map(|(default, _)| default)),
        }
    }

    /// Like [`Self::discover`], but returns the scenario together with the reason why it could show nothing.
    /// After a startup race, it repeats discovery with a delay.
    pub fn discover_for_editing(
        project: &Project,
    ) -> Result<Option<(Self, Option<OpenError>)>, OpenError> {
        if !project.needs_discovery() {
            return Ok(None);
        }
        project.check_sandbox()?;

        let mut plan = project.base().clone();
        let mut outcome = run(&plan, project)?;
        if let (DiscoveryOutcome::NoWorkingRequest(record), _) = &outcome
            && let Some(race) = StartupRace::find(record)
            && let Ok(delayed) = project::plan(race.avoid(&plan), &project.programs)
            && let (DiscoveryOutcome::Found(mut discovery), control) = run(&delayed, project)?
        {
            race.report(&mut discovery);
            plan = delayed;
            outcome = (DiscoveryOutcome::Found(discovery), control);
        }

        // If the system works without the order of its hooks, that order is its defect. The first run reports it.
        if let (DiscoveryOutcome::NoWorkingRequest(_), _) = &outcome
            && let Some(unordered) = without_hook_order(&plan)
            && let found @ (DiscoveryOutcome::Found(_), _) = run(&unordered, project)?
        {
            outcome = found;
        }

        let (default, record) = match outcome {
            (DiscoveryOutcome::Found(discovery), control) => {
                (Self { plan, discovery: *discovery }, control)
            }
            (DiscoveryOutcome::NoWorkingRequest(record), _) => {
                (Self::unverified(&plan), Some(record))
            }
        };
        Ok(Some((default, record.map(OpenError::NoWorkingRequest))))
    }

    /// Returns a scenario whose request is not known to work.
    pub(crate) fn unverified(plan: &ScenarioPlan) -> Self {
        Self { plan: plan.clone(), discovery: Discovery::unverified(plan) }
    }

    /// Returns the scenario for the simulation or for a real platform. If the project is explored,
    /// generated faults replace its experiments.
    pub fn scenario(&self, project: &Project, is_simulated: bool) -> Result<Scenario, Diagnostics> {
        let result = self.discovery.scenario(&self.plan, is_simulated);
        let mut scenario = result.map_err(|errors| self.plan.secrets.masked_errors(errors))?;
        // Without examples, a URL can still have a secret from a health check or an OpenAPI document.
        let requests = scenario.clients.iter().flat_map(|it| it.requests());
        let has_secret = requests
            .map(|it| &it.url.value.path)
            .any(|path| self.plan.secrets.masked(path) != *path);
        if has_secret || !project.selection.requests.is_empty() {
            self.plan.conceal_requests(&mut scenario, squall_learn::GENERATED_PASSWORD);
        }
        if project.selection.explore {
            scenario.replace_experiments();
            scenario.roles.clear();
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

/// Returns a plan that creates all objects at once, if `plan` has Helm hooks.
fn without_hook_order(plan: &ScenarioPlan) -> Option<ScenarioPlan> {
    let mut plan = plan.clone();
    let PlannedSystem::Kubernetes(system, _) = &mut plan.cluster else { return None };
    let has_hooks = !std::mem::take(&mut system.install_steps).is_empty();
    has_hooks.then_some(plan)
}

/// Runs discovery and its negative control unless their result is cached, and prints the requests that failed.
fn run(plan: &ScenarioPlan, project: &Project) -> Result<Outcome, OpenError> {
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
            (Some(secrets), DiscoveryOutcome::Found(found)) => found.mask(secrets),
            (None, _) => {}
        }
        Ok(outcome)
    };

    // The result contains the credentials of the examples.
    let is_cached = project.is_from_files && credentials.is_none();
    let key = is_cached.then(|| cache_key(plan, project, &variables)).flatten();
    let is_reusable = |it: &Outcome| matches!(it, (DiscoveryOutcome::Found(it), None) if it.unsupported.is_empty());
    let outcome = preliminary::cached("discovery", key, is_reusable, || {
        let mut outcome = preliminary::run(&*project.frontend, "starting the system", simulate)?;
        let control = match &mut outcome {
            DiscoveryOutcome::Found(found) => run_negative_control(plan, project, found)?,
            DiscoveryOutcome::NoWorkingRequest(_) => None,
        };
        Ok::<_, String>((outcome, control))
    });

    let outcome = outcome.map_err(|error| {
        let error = plan.secrets.masked(&error);
        OpenError::Simulator(format!("the run that looks for working requests failed: {error}"))
    })?;
    if let (DiscoveryOutcome::Found(found), _) = &outcome {
        for text in &found.evidence {
            project.frontend.print(&format!("warning: a request fails without faults: {text}"));
        }
    }
    Ok(outcome)
}

/// Sends the requests of `found` while the datastores are stopped. Returns the record if all of them succeed.
fn run_negative_control(
    plan: &ScenarioPlan,
    project: &Project,
    found: &mut Discovery,
) -> Result<Option<Box<RunRecord>>, String> {
    if found.unproven_datastores(plan).is_empty() {
        return Ok(None);
    }
    // An invalid scenario is reported when it is planned for its runs.
    let scenario = found.scenario(plan, true);
    let Ok(planned) = scenario.and_then(|it| project::plan(it, &project.programs)) else {
        return Ok(None);
    };
    let control = planned
        .control(Control::Negative { delay: found.warm_up(true), command_timeout: Duration::ZERO });

    let record = preliminary::run(&*project.frontend, "stopping the datastores", |_| {
        let options = RunOptions { seed: BASELINE_SEED, ..RunOptions::default() };
        let record = simulate_control(&control, &options)?;
        let passes = ControlResult::new(&control.rules(), &record).passes;
        Ok(passes.then(|| Box::new(found.without_datastores(&control, record))))
    })?;

    found.needs_datastores = record.is_none();
    Ok(record)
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
