//! The default scenario of a project: runs discovery in a child process, and parses the result.

use std::io::IsTerminal;
use std::path::Path;
use std::time::{Duration, Instant};

use squall_discovery::{Discovery, DiscoveryOutcome, StartupRace};
use squall_explore::RunGenerator;
use squall_explore::isolated::{ChildPool, ForkError, PoolEvent};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_scenario::file::{ScenarioProgram, SystemManifests, SystemSpec};
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};

use crate::exit::print_stderr;
use crate::explore;
use crate::open::{BASELINE_LIMITS, OpenError};
use crate::run::fallback::remedies;

/// The real time after which a terminal shows that discovery is running.
const STATUS_DELAY: Duration = Duration::from_secs(2);

/// A system, and the requests that work against it.
pub(crate) struct DefaultScenario {
    plan: ScenarioPlan,
    discovery: Discovery,
}

/// Returns true for a generated scenario that has a port for HTTP, and no test of its own.
pub(crate) fn is_needed(generator: &RunGenerator) -> bool {
    let plan = generator.base();
    plan.scenario.is_generated() && !plan.provides_sdk() && squall_discovery::has_entry_points(plan)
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

impl DefaultScenario {
    /// Runs discovery if the scenario needs it. If an emulator lacks a feature that the system
    /// uses, repeats it with the real program. After a startup race, repeats it with a delay.
    pub(crate) fn discover(
        generator: &RunGenerator,
        file: &Path,
        programs: &ProgramRegistry,
    ) -> Result<Option<Self>, OpenError> {
        if !is_needed(generator) {
            return Ok(None);
        }
        let mut plan = generator.base().clone();
        let mut outcome = run_isolated(&plan, file)?;
        let unsupported = match &outcome {
            DiscoveryOutcome::Found(discovery) => &discovery.unsupported,
            DiscoveryOutcome::NoBaseline(record) => &record.summary.unsupported,
        };
        if let Some(with_real) = with_real_programs(&plan, unsupported, file, programs) {
            plan = with_real;
            outcome = run_isolated(&plan, file)?;
        }
        if let DiscoveryOutcome::NoBaseline(record) = &outcome
            && let Some(race) = StartupRace::find(record)
            && let Ok(plan) = explore::plan_scenario(race.avoid(&plan), file, programs)
            && let DiscoveryOutcome::Found(mut discovery) = run_isolated(&plan, file)?
        {
            race.report(&mut discovery);
            return Ok(Some(Self { plan, discovery: *discovery }));
        }
        match outcome {
            DiscoveryOutcome::Found(discovery) => Ok(Some(Self { plan, discovery: *discovery })),
            DiscoveryOutcome::NoBaseline(record) => Err(OpenError::NoBaseline(record)),
        }
    }

    /// Returns a scenario whose request is not known to work.
    pub(crate) fn unverified(plan: &ScenarioPlan) -> Self {
        Self { plan: plan.clone(), discovery: Discovery::unverified(plan) }
    }

    pub(crate) fn system(&self) -> &SystemSpec {
        &self.plan.scenario.system
    }

    pub(crate) fn text(&self, system: &SystemSpec, allows_writes: bool) -> String {
        self.discovery.scenario_text(&self.plan, system, allows_writes)
    }

    pub(crate) fn scenario(
        &self,
        programs: &ProgramRegistry,
        allows_writes: bool,
    ) -> Result<Scenario, Diagnostics> {
        let (file, text) =
            (self.plan.scenario.file.clone(), self.text(self.system(), allows_writes));
        Scenario::read_as(file, &text, None, &programs.invariants)
            .map_err(|errors| self.plan.secrets.masked_errors(errors))
    }
}

/// Returns a plan with the real programs that `unsupported` suggests, if they are available.
fn with_real_programs(
    plan: &ScenarioPlan,
    unsupported: &[String],
    file: &Path,
    programs: &ProgramRegistry,
) -> Option<ScenarioPlan> {
    let names = Some(remedies(plan, unsupported)).filter(|names| !names.is_empty())?;
    let mut scenario = Scenario::clone(&plan.scenario);
    for name in names {
        let real = ScenarioProgram::named(0, squall_container::REAL);
        scenario.system.programs.insert(name.to_owned(), real);
    }
    let with_real = explore::plan_scenario(scenario, file, programs).ok()?;
    (with_real.outline.containers != plan.outline.containers).then_some(with_real)
}

/// Runs discovery in a child process, so that this process can still fork afterwards.
fn run_isolated(plan: &ScenarioPlan, file: &Path) -> Result<DiscoveryOutcome, OpenError> {
    let discover = || {
        let variables = plan.client_variables(file.parent().unwrap_or(Path::new("")));
        squall_discovery::discover(plan, variables, squall_service::exec)
            .map_err(|error| error.to_string())
    };
    let failed = |error: String| {
        let error = plan.secrets.masked(&error);
        OpenError::Simulator(format!("the run that looks for working requests failed: {error}"))
    };
    let mut pool = ChildPool::new(BASELINE_LIMITS);
    let started = pool.start((), || {
        // A command for a real platform is not in a user namespace.
        squall_platform_simulated::become_root();
        discover()
    });
    match started {
        Err(ForkError::Threads { .. }) => return discover().map_err(failed),
        started => started.map_err(|error| failed(error.to_string()))?,
    };
    let mut status_at = std::io::stderr().is_terminal().then(|| Instant::now() + STATUS_DELAY);
    loop {
        let event = pool.wait(status_at, None).map_err(|error| failed(error.to_string()))?;
        if let PoolEvent::Ended((), outcome) = event {
            return outcome.value().map_err(|(what, _)| failed(what))?.map_err(failed);
        } else if status_at.take().is_some() {
            print_stderr("starting the system without faults, to find requests that work");
        }
    }
}
