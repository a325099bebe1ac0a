//! Reads and plans a scenario, without running it.

use std::path::Path;
use std::sync::Arc;

use squall_explore::RunGenerator;
use squall_finding::FindingFile;
use squall_host::{Diagnostic, Diagnostics};
use squall_record::{MaskedOption, Selection};
use squall_scenario::file::client::ClientEnvironment;
use squall_scenario::file::{
    ComposeSelection, ExecStep, ScenarioProgram, ServiceCommand, parse_command,
};
use squall_scenario::{
    PlannedSystem, ProgramRegistry, Scenario, ScenarioPlan, Secrets, TestHarness,
};

use crate::controls::ControlCache;
use crate::examples::{ProjectExamples, check_unmasked};
use crate::{Frontend, OpenError, PlannedRun, findings, upgrade};

/// The seed of a run if neither the user nor the scenario sets one.
pub(crate) const DEFAULT_SEED: u64 = 1;

/// A validated scenario with its system and test harness. [`Testbed`](crate::Testbed) runs it.
#[derive(Clone)]
pub struct Project {
    pub(crate) generator: RunGenerator,
    pub(crate) selection: Selection,
    pub(crate) programs: ProgramRegistry,
    pub(crate) frontend: Arc<dyn Frontend>,
    pub(crate) examples: Arc<ProjectExamples>,
    /// True if the plan has no inputs other than those that a fingerprint covers.
    pub(crate) is_from_files: bool,
    pub(crate) controls: ControlCache,
    pub(crate) findings: Arc<[FindingFile]>,
    /// See [`squall_discovery::Discovery::has_expensive_start`].
    pub(crate) has_expensive_start: bool,
}

/// What a user needs to give an example of a write.
pub struct RequestHint {
    pub test_service: Option<String>,
}

impl Project {
    /// Reads a scenario, a Compose file or Kubernetes manifests, and applies `selection`. All runs
    /// use the files as they are now.
    ///
    /// # Errors
    ///
    /// Returns all errors in the files, with secrets masked.
    pub fn read(
        file: &Path,
        selection: &Selection,
        programs: &ProgramRegistry,
        frontend: Arc<dyn Frontend>,
    ) -> Result<Self, Diagnostics> {
        Self::read_supplied(file, selection, programs, frontend, &ClientEnvironment::default())
    }

    /// Like [`Self::read`], for a file that was saved with these [`Scenario::supplied`] values.
    pub fn read_supplied(
        file: &Path,
        selection: &Selection,
        programs: &ProgramRegistry,
        frontend: Arc<dyn Frontend>,
        supplied: &ClientEnvironment,
    ) -> Result<Self, Diagnostics> {
        let mut programs = programs.clone();
        programs.view.get_or_insert_default();
        upgrade::allow(&mut programs, selection);
        let programs = &programs;
        let (mut scenario, examples) = read_scenario(file, selection, programs, &*frontend)?;
        scenario.supplied.extend(supplied.clone());
        upgrade::prepare(&mut scenario, selection)?;
        let mut planned = plan(scenario.clone(), programs)?;
        if let (PlannedSystem::Compose(compose), Some(name)) =
            (&planned.cluster, &programs.project_name)
            && compose.project != *name
        {
            scenario.system.environment.insert("COMPOSE_PROJECT_NAME".to_owned(), name.clone());
            planned = plan(scenario, programs)?;
        }

        let project = Self::from_plan(planned, selection, programs, frontend)?;
        let project = Self { examples, is_from_files: true, ..project };
        if !selection.requests.is_empty() && !project.needs_discovery() {
            let error = Diagnostic::new(
                "`--request` needs a port for HTTP, and a system without an Antithesis harness",
            );
            return Err(error
                .help("publish the port, or use the service's name in the URL")
                .into());
        }
        Ok(project)
    }

    /// Reads the saved findings of the system that `selection` selects in a scenario file.
    ///
    /// # Errors
    ///
    /// Fails if a finding has an unsupported format.
    pub fn with_findings(self, file: &Path, selection: &Selection) -> Result<Self, Diagnostics> {
        let findings = self.source(file, selection).read()?.into();
        Ok(Self { findings, ..self })
    }

    /// Ignores the findings other than those in `files`, which are compared by their names.
    #[must_use]
    pub fn retain_findings(self, files: &[String]) -> Self {
        let is_listed = |finding: &&FindingFile| {
            files.iter().any(|file| Path::new(file).file_name() == finding.path.file_name())
        };
        Self { findings: self.findings.iter().filter(is_listed).cloned().collect(), ..self }
    }

    /// Creates a project from a plan that was made with `programs`. Only `selection.explore` still
    /// has an effect on it.
    ///
    /// # Errors
    ///
    /// Fails if the test harness in the plan's containers is invalid.
    pub fn from_plan(
        plan: ScenarioPlan,
        selection: &Selection,
        programs: &ProgramRegistry,
        frontend: Arc<dyn Frontend>,
    ) -> Result<Self, Diagnostics> {
        let harness = harness(&plan)?;
        let generator = RunGenerator::new(plan, harness)?;
        let selection = selection.clone();
        let programs = programs.clone();
        Ok(Self {
            generator,
            selection,
            programs,
            frontend,
            examples: Arc::default(),
            is_from_files: false,
            controls: ControlCache::new(),
            findings: Arc::default(),
            has_expensive_start: false,
        })
    }

    /// Returns this project with another scenario.
    ///
    /// # Errors
    ///
    /// Fails if the scenario is invalid.
    pub fn with_scenario(&self, scenario: Scenario) -> Result<Self, Diagnostics> {
        let mut plan = plan(scenario, &self.programs)?;
        self.examples.add_inputs(&mut plan);
        let project =
            Self::from_plan(plan, &self.selection, &self.programs, self.frontend.clone())?;
        Ok(Self { generator: project.generator, controls: project.controls, ..self.clone() })
    }

    /// Generates faults from each seed if any phase has an `explore` budget.
    #[must_use]
    pub fn exploring(mut self) -> Self {
        self.selection.explore = self.generator.has_budget();
        self
    }

    /// Returns the plan without generated commands and faults. It must not be run.
    pub fn base(&self) -> &ScenarioPlan {
        self.generator.base()
    }

    pub fn harness(&self) -> &TestHarness {
        self.generator.harness()
    }

    /// Returns true for a generated scenario that has a port for HTTP, and neither clients nor a
    /// test of its own.
    pub fn needs_discovery(&self) -> bool {
        let plan = self.base();
        let has_load = !plan.scenario.clients.is_empty() || !plan.workloads.is_empty();
        plan.scenario.is_generated()
            && !has_load
            && !plan.provides_sdk()
            && self.examples.examples.has_entry_points(plan)
    }

    /// Returns a run whose controls are derived from its own plan.
    pub(crate) fn run(&self, plan: ScenarioPlan, seed: u64) -> PlannedRun {
        let controls = self.controls.clone();
        let findings = self.findings.clone();
        PlannedRun { plan, seed, control_source: None, controls, findings }
    }

    /// See [`Testbed::plan_scenario`](crate::Testbed::plan_scenario).
    pub(crate) fn plan_scenario(&self, scenario: Scenario) -> Result<PlannedRun, Diagnostics> {
        let seed = scenario.seed.unwrap_or(DEFAULT_SEED);
        Ok(self.run(plan(scenario, &self.programs)?, seed))
    }

    /// Fails if the system has guests, and the local machine denies their sandbox.
    pub(crate) fn check_sandbox(&self) -> Result<(), OpenError> {
        if self.base().inputs.guests.is_empty() {
            return Ok(());
        }
        let result = squall_platform_simulated::check_sandbox();
        result.map_err(|error| OpenError::Simulator(error.to_string()))
    }

    /// Returns a hint if the scenario is generated, sends HTTP and checks no writes.
    pub fn request_hint(&self) -> Option<RequestHint> {
        let plan = self.base();
        let scenario = &self.base().scenario;
        let checks_writes = scenario.invariants.iter().any(|one| one.checks_history());
        let lacks_writes = scenario.is_generated() && !plan.provides_sdk() && !checks_writes;
        if !lacks_writes || scenario.clients.is_empty() {
            return None;
        }

        let directory = &plan.inputs.directory;
        let tests = scenario.test_services(&[], directory, &self.programs.source(directory));
        Some(RequestHint { test_service: tests.into_iter().next().map(|(name, _)| name) })
    }
}

pub(crate) fn read_scenario(
    file: &Path,
    selection: &Selection,
    programs: &ProgramRegistry,
    frontend: &dyn Frontend,
) -> Result<(Scenario, Arc<ProjectExamples>), Diagnostics> {
    let Selection {
        variant,
        implementations,
        setup,
        test,
        files,
        profiles,
        requests: _,
        explore,
        from: _,
        experiments: _,
        branch: _,
        shift_steps: _,
        call_fault: _,
    } = selection;

    let compose = ComposeSelection { files: files.clone(), profiles: profiles.clone() };
    let mut scenario = programs.open_scenario_with(file, variant.as_deref(), &compose)?;
    scenario.supplied = findings::source_credentials(&scenario, programs).unwrap_or_default();
    for entry in implementations {
        let (name, program) = use_entry(entry).map_err(|error| invalid("--use", entry, error))?;
        scenario.system.implementations.insert(name.to_owned(), ScenarioProgram::named(0, program));
    }

    if !setup.is_empty() {
        let commands = setup.iter().map(|option| {
            let ExecStep { target, command, .. } = command_option("--setup", option)?;
            Ok(ServiceCommand { service: target, command })
        });
        scenario.system.setup = commands.collect::<Result<_, Diagnostic>>()?;
    }
    if *explore && scenario.budgets().next().is_none() {
        scenario.replace_experiments();
    }

    let examples = ProjectExamples::read(&mut scenario, selection, programs)?;
    if let Some(test) = test {
        let workload = command_option("--test", test)?;
        let service = workload.target.value.clone();
        let directory = directory(file);
        if scenario.use_test(workload, directory, &programs.source(directory))? {
            frontend.print(&format!(
                "note: service `{service}` runs only the `--test` command, not its own command"
            ));
        }
    }
    Ok((scenario, Arc::new(examples)))
}

/// Plans a scenario, and resolves its paths relative to its file.
pub(crate) fn plan(
    scenario: Scenario,
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    let file = scenario.file.clone();
    ScenarioPlan::new(scenario, directory(Path::new(&*file)), programs)
}

pub(crate) fn harness(plan: &ScenarioPlan) -> Result<TestHarness, Diagnostics> {
    TestHarness::discover(plan).map_err(|errors| plan.secrets.masked_errors(errors))
}

pub(crate) fn directory(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}

/// Parses `NAME=IMPLEMENTATION`.
fn use_entry(text: &str) -> Result<(&str, &str), &'static str> {
    let entry = text.split_once('=').filter(|(name, value)| !name.is_empty() && !value.is_empty());
    entry.ok_or("expected a service or image and its implementation, such as db=emulator")
}

/// Parses `SERVICE: COMMAND`. The command is split as in Compose.
pub(crate) fn service_command(text: &str) -> Result<ExecStep, String> {
    let (service, command) = text.split_once(':').unwrap_or_default();
    let service = service.trim();
    let command = parse_command(command)?;
    if service.is_empty() || service.contains(char::is_whitespace) || command.is_empty() {
        return Err("expected a service and a command, such as 'tests: pytest -x'".to_owned());
    }
    Ok(ExecStep::new(service.to_owned().into(), command))
}

fn command_option(name: &str, option: &MaskedOption) -> Result<ExecStep, Diagnostic> {
    check_unmasked(name, option)?;
    service_command(&option.value).map_err(|error| {
        let secrets = Secrets::of_command(std::slice::from_ref(&option.value));
        invalid(name, &secrets.masked(&option.value), &secrets.masked(&error))
    })
}

fn invalid(option: &str, value: &str, error: &str) -> Diagnostic {
    Diagnostic::new(format!("invalid value `{value}` for `{option}`: {error}"))
}
