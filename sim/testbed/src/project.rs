//! Reads and plans a scenario, without running it.

use std::path::Path;
use std::sync::Arc;

use squall_explore::{BASELINE_SEED, RunGenerator};
use squall_finding::{FindingFile, Source};
use squall_host::{Diagnostic, Diagnostics};
use squall_record::Selection;
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan, TestHarness};

use crate::controls::ControlCache;
use crate::examples::ProjectExamples;
use crate::frontend::Frontend;
use crate::options::{read_scenario, start_in_old_version};
use crate::planner::Planner;
use crate::request::{Findings, OpenError, Request, Target};
use crate::run::PlannedRun;
use crate::unchanged::UnchangedRelease;

/// The seed of a run if neither the user nor the scenario sets one.
pub(crate) const DEFAULT_SEED: u64 = 1;

/// A validated scenario with its system and test harness. [`Testbed`](crate::Testbed) runs it.
#[derive(Clone)]
pub struct Project {
    pub(crate) planner: Planner,
    /// The user's scenario with the options, before planning and generation have changed it.
    pub(crate) written: Arc<Scenario>,
    pub(crate) generator: RunGenerator,
    pub(crate) examples: Arc<ProjectExamples>,
    pub(crate) controls: ControlCache,
    pub(crate) findings: Arc<[FindingFile]>,
}

/// What a user needs to give an example of a write.
pub struct RequestHint {
    pub test_service: Option<String>,
}

impl Project {
    /// Reads the scenario of a request, and applies its options. All runs use the files as they are now.
    ///
    /// # Errors
    ///
    /// Returns all errors in the files, with secrets masked.
    pub fn read(request: Request) -> Result<Self, Diagnostics> {
        let planner = Planner::new(request);
        let mut scenario = read_scenario(&planner)?;
        let examples = Arc::new(ProjectExamples::read(&mut scenario, &planner)?);
        start_in_old_version(&mut scenario, &planner.request)?;

        let mut plan = planner.plan(scenario.clone())?;
        if let (PlannedSystem::Compose(compose), Some(name)) =
            (&plan.cluster, &planner.programs.project_name)
            && compose.project != *name
        {
            scenario.system.environment.insert("COMPOSE_PROJECT_NAME".to_owned(), name.clone());
            plan = planner.plan(scenario.clone())?;
        }

        let generator = planner.generator(plan)?;
        let mut project = Self {
            planner,
            written: Arc::new(scenario),
            generator,
            examples,
            controls: ControlCache::new(),
            findings: [].into(),
        };
        project.check_load()?;
        project.findings = project.read_findings()?.into();
        Ok(project)
    }

    /// Fails if the examples or the default experiments have nothing to be sent to, or with.
    fn check_load(&self) -> Result<(), Diagnostic> {
        let plan = self.base();
        let scenario = &plan.scenario;
        let examples = &self.examples.examples;
        let Some(default) = &scenario.default_experiments else {
            if examples.is_empty() || self.needs_discovery() {
                return Ok(());
            }
            let error = Diagnostic::new(
                "`--request` needs a port for HTTP, and a system without an Antithesis harness",
            );
            return Err(error.help("publish the port, or use the service's name in the URL"));
        };

        let (message, help) = if !self.harness().templates.is_empty() {
            (
                "the default experiments cannot schedule the commands of a test template",
                "remove `experiments`, and run `squall sweep --explore`",
            )
        } else if !plan.workloads.is_empty() {
            (
                "a workload in Rust runs once, so the default experiments would not test it",
                "use a client, or `Test::generate`",
            )
        } else if self.probes_requests() && !examples.has_entry_points(plan) {
            (
                "the default experiments find no port for HTTP",
                "publish the port, or test another protocol with `workload: {service: NAME, command: COMMAND}`",
            )
        } else {
            return Ok(());
        };
        Err(scenario.diagnostic(default.line, message).help(help))
    }

    fn read_findings(&self) -> Result<Vec<FindingFile>, Diagnostics> {
        let Request { findings, selection, .. } = &self.planner.request;
        let Some(Findings { source, only }) = findings else { return Ok(Vec::new()) };
        let mut all = self.source(source, selection).read()?;
        if let Some(files) = only {
            let names = Vec::from_iter(files.iter().map(|file| Path::new(file).file_name()));
            all.retain(|finding| names.contains(&finding.path.file_name()));
        }
        Ok(all)
    }

    /// Generates faults from each seed if any phase has an `explore` budget.
    #[must_use]
    pub fn exploring(mut self) -> Self {
        self.planner.request.selection.explore = self.generator.has_budget();
        self
    }

    /// Returns the plan without generated commands and faults. It must not be run.
    pub fn base(&self) -> &ScenarioPlan {
        self.generator.base()
    }

    /// Returns the user's scenario with the options, before Squall has added anything.
    pub fn written(&self) -> &Scenario {
        &self.written
    }

    pub fn harness(&self) -> &TestHarness {
        self.generator.harness()
    }

    /// Returns true if the scenario gets the default experiments. A starter scenario does if it has a port for
    /// HTTP, and neither clients nor a test of its own.
    pub fn needs_discovery(&self) -> bool {
        let plan = self.base();
        let has_load = !plan.scenario.clients.is_empty() || !plan.workloads.is_empty();
        plan.scenario.default_experiments.is_some()
            || (plan.scenario.is_starter
                && !has_load
                && !plan.provides_sdk()
                && self.examples.examples.has_entry_points(plan))
    }

    /// Returns true if discovery looks for HTTP requests.
    pub(crate) fn probes_requests(&self) -> bool {
        !self.base().scenario.has_own_load() || !self.examples.examples.is_empty()
    }

    /// Plans both versions of an upgrade, and returns a result if they are the same.
    pub fn unchanged_release(&self) -> Result<Option<UnchangedRelease>, Diagnostics> {
        if self.selection().from.is_none() {
            return Ok(None);
        }
        let both = squall_discovery::Upgrade::preparation(Scenario::clone(&self.base().scenario));
        Ok(UnchangedRelease::of(&self.planner.plan(both)?))
    }

    pub(crate) fn selection(&self) -> &Selection {
        &self.planner.request.selection
    }

    pub(crate) fn frontend(&self) -> &dyn Frontend {
        &*self.planner.request.frontend
    }

    pub(crate) fn is_real(&self) -> bool {
        self.planner.request.target == Target::Real
    }

    /// Returns this project with another scenario.
    pub(crate) fn with_scenario(&self, scenario: Scenario) -> Result<Self, Diagnostics> {
        let mut plan = self.planner.plan(scenario)?;
        // The first plan has prepared the services of the commands, and has said so.
        for warning in &self.base().warnings {
            if !plan.warnings.contains(warning) {
                plan.warnings.push(warning.clone());
            }
        }
        self.examples.add_inputs(&mut plan);
        let generator = self.planner.generator(plan)?;
        Ok(Self { generator, controls: ControlCache::new(), ..self.clone() })
    }

    /// Returns a run whose controls are derived from its own plan.
    pub(crate) fn run(&self, plan: ScenarioPlan, seed: u64) -> PlannedRun {
        let controls = self.controls.clone();
        let findings = self.findings.clone();
        PlannedRun { plan, seed, control_source: None, controls, findings }
    }

    /// Fails if the options select an experiment or a call that the scenario lacks, or that only a probe can show.
    pub fn check_selected_run(&self) -> Result<(), Diagnostics> {
        let Selection { experiments, call_fault, from, .. } = self.selection();
        if experiments.is_empty() && call_fault.is_none() {
            return Ok(());
        }
        if self.needs_discovery() || from.is_some() {
            let error =
                self.base().scenario.diagnostic(0, "its experiments depend on a discovery run");
            return Err(error
                .help("omit `--experiment` and `--call-fault`, or use `squall run`")
                .into());
        }
        self.plan(None, self.selection()).map(drop)
    }

    /// See [`Testbed::plan`](crate::Testbed::plan).
    pub(crate) fn plan(
        &self,
        seed: Option<u64>,
        selection: &Selection,
    ) -> Result<PlannedRun, Diagnostics> {
        let generator = &self.generator;
        let scenario = &self.base().scenario;
        if selection.explore && !generator.has_budget() {
            let error = scenario.diagnostic(0, "nothing to explore: no phase has an `explore`");
            let help = "add the faults and their targets to a phase: `explore: {faults: [kill], services: [NAME]}`";
            return Err(error.help(help).into());
        }
        let seed = seed.or(scenario.seed).unwrap_or(DEFAULT_SEED);
        let mut plan = generator.plan(seed, selection)?.into_owned();
        plan.branch = selection.branch.map(|name| generator.branch(seed, selection, name));
        let source = generator.plan(BASELINE_SEED, &Selection::default())?.into_owned();
        Ok(PlannedRun { control_source: Some(Arc::new(source)), ..self.run(plan, seed) })
    }

    /// See [`Testbed::plan_scenario`](crate::Testbed::plan_scenario).
    pub(crate) fn plan_scenario(&self, scenario: Scenario) -> Result<PlannedRun, Diagnostics> {
        let seed = scenario.seed.unwrap_or(DEFAULT_SEED);
        Ok(self.run(self.planner.plan(scenario)?, seed))
    }

    /// Returns this project as the source of findings.
    pub(crate) fn source<'a>(&'a self, file: &'a Path, selection: &'a Selection) -> Source<'a> {
        let print = Box::new(|line: &str| self.frontend().print(line));
        let programs = &self.planner.programs;
        Source { file, selection, written: &self.written, plan: self.base(), programs, print }
    }

    /// Fails if the system has guests, and the local machine denies their sandbox.
    pub(crate) fn check_sandbox(&self) -> Result<(), OpenError> {
        if self.base().inputs.guests.is_empty() {
            return Ok(());
        }
        let result = squall_platform_simulated::check_sandbox();
        result.map_err(|error| OpenError::Simulator(error.to_string()))
    }

    /// Returns a hint if Squall has chosen the requests, and checks no writes.
    pub(crate) fn request_hint(&self) -> Option<RequestHint> {
        let plan = self.base();
        let scenario = &plan.scenario;
        let checks_writes = scenario.invariants.iter().any(|one| one.checks_history())
            || scenario.clients.iter().any(|one| one.effects.is_some());
        let has_own_checks = self.written.has_own_load() || plan.provides_sdk();
        if has_own_checks || checks_writes || scenario.clients.is_empty() {
            return None;
        }

        let tests = scenario.test_services(&[], &plan.inputs.directory, &self.planner.source());
        Some(RequestHint { test_service: tests.into_iter().next().map(|(name, _)| name) })
    }
}
