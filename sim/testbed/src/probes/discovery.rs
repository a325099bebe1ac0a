//! Runs discovery and its negative control in child processes.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_check::verdict::{Control, ControlResult};
use squall_discovery::{Discovery, DiscoveryOutcome, Goal, Probes, StartupRace, generate};
use squall_explore::BASELINE_SEED;
use squall_record::RunRecord;
use squall_runner::RunOptions;
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan};
use xxhash_rust::xxh3::xxh3_128;

use crate::child::{Progress, Reporter};
use crate::examples::credentials;
use crate::project::Project;
use crate::request::OpenError;
use crate::run::simulate_control;
use crate::{fingerprint, preliminary};

/// The result of discovery, followed by the record of its negative control if that has passed.
type Outcome = (DiscoveryOutcome, Option<Box<RunRecord>>);

/// Returns the result of discovery, and the record of the run that shows why the experiments could show nothing.
pub(super) fn run(project: &Project) -> Result<(Discovery, Option<Box<RunRecord>>), OpenError> {
    project.check_sandbox()?;
    if !project.probes_requests() {
        return Ok((observe(project)?, None));
    }
    let (mut found, failure) = find_requests(project)?;
    if failure.is_none() && project.base().scenario.has_own_load() {
        found.extend(observe(project)?);
    }
    Ok((found, failure))
}

/// Observes the user's own load, unless the result is cached.
fn observe(project: &Project) -> Result<Discovery, OpenError> {
    let plan = project.base();
    let key = project.planner.request.is_cacheable().then(|| fingerprint::digest(plan)).flatten();
    let is_reusable = |it: &Discovery| it.unsupported.is_empty();
    let found = preliminary::cached("observations", key, is_reusable, || {
        preliminary::run(project.frontend(), "running the load without faults", |_| {
            squall_discovery::observe(plan, squall_service::exec)
        })
    });
    found.map_err(|error| {
        let error = plan.secrets.masked(&error);
        OpenError::Simulator(format!("the run of the load without faults failed: {error}"))
    })
}

/// After a startup race, it repeats discovery with a delay.
fn find_requests(project: &Project) -> Result<(Discovery, Option<Box<RunRecord>>), OpenError> {
    let plan = project.base();
    let mut outcome = attempt(plan, project)?;
    if let (DiscoveryOutcome::NoWorkingRequest(record), _) = &outcome
        && let Some(race) = StartupRace::find(record)
        && let Ok(delayed) = project.planner.plan(race.avoid(plan))
        && let (DiscoveryOutcome::Found(mut discovery), control) = attempt(&delayed, project)?
    {
        race.report(&mut discovery);
        outcome = (DiscoveryOutcome::Found(discovery), control);
    }

    // If the system works without the order of its hooks, that order is its defect. The first run reports it.
    if let (DiscoveryOutcome::NoWorkingRequest(_), _) = &outcome
        && let Some(unordered) = without_hook_order(plan)
        && let found @ (DiscoveryOutcome::Found(_), _) = attempt(&unordered, project)?
    {
        outcome = found;
    }

    Ok(match outcome {
        (DiscoveryOutcome::Found(discovery), control) => (*discovery, control),
        (DiscoveryOutcome::NoWorkingRequest(record), _) => {
            (Discovery::unverified(plan), Some(record))
        }
    })
}

/// Returns a plan that creates all objects at once, if `plan` has Helm hooks.
fn without_hook_order(plan: &ScenarioPlan) -> Option<ScenarioPlan> {
    let mut plan = plan.clone();
    let PlannedSystem::Kubernetes(system, _) = &mut plan.cluster else { return None };
    let has_hooks = !std::mem::take(&mut system.install_steps).is_empty();
    has_hooks.then_some(plan)
}

/// Runs discovery and its negative control unless their result is cached, and prints the requests that failed.
fn attempt(plan: &ScenarioPlan, project: &Project) -> Result<Outcome, OpenError> {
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
    let is_cached = project.planner.request.is_cacheable() && credentials.is_none();
    let key = is_cached.then(|| cache_key(plan, project, &variables)).flatten();
    let is_reusable = |it: &Outcome| matches!(it, (DiscoveryOutcome::Found(it), None) if it.unsupported.is_empty());
    let outcome = preliminary::cached("discovery", key, is_reusable, || {
        let mut outcome = preliminary::run(project.frontend(), "starting the system", simulate)?;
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
            project.frontend().print(&format!("warning: a request fails without faults: {text}"));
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
    // The verdict has its own negative control for the user's load.
    if found.unproven_datastores(plan).is_empty() || plan.scenario.has_own_load() {
        return Ok(None);
    }
    // An invalid scenario is reported when it is planned for its runs.
    let probes = Probes { discovery: Some(found.clone()), upgrade: None };
    let generated = generate(plan, &probes, Goal { is_simulated: true, explores: false });
    // Only the requests count. A property that fails without a datastore does not show that they reach it.
    let requests = generated.map(|it| Scenario { properties: Vec::new(), ..it.scenario });
    let Ok(planned) = requests.and_then(|it| project.planner.plan(it)) else {
        return Ok(None);
    };
    let control = planned.control(Control::Negative {
        delay: found.negative_control_delay(),
        command_timeout: Duration::ZERO,
    });

    let record = preliminary::run(project.frontend(), "stopping the datastores", |_| {
        let options = RunOptions { seed: BASELINE_SEED, ..RunOptions::default() };
        let record = simulate_control(&control, &options)?;
        let passes = ControlResult::new(&control.rules(), &record).passes;
        Ok(passes.then(|| Box::new(found.without_datastores(plan, record))))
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
    let requests = Vec::from_iter(project.selection().requests.iter().map(|it| &it.value));
    Some(fingerprint::digest(&plan)? ^ xxh3_128(format!("{requests:?} {variables:?}").as_bytes()))
}
