//! Runs discovery and the baseline, and plans the run of each seed.

use std::path::Path;
use std::sync::Arc;

use squall_explore::{BASELINE_SEED, RunGenerator};
use squall_finding::{FindingFile, Source};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::calls::{CallFault, CallInventory, CallScope};
use squall_record::{Branch, RunRecord, Selection, Summary};
use squall_scenario::file::ScenarioStep;
use squall_scenario::{ImageLookup, ProgramRegistry, Scenario, ScenarioPlan};

use crate::controls::ControlCache;
use crate::guards::{guard, real_registry};
use crate::images::{self, PullMode};
use crate::project::{DEFAULT_SEED, harness, plan, read_scenario};
use crate::{
    DefaultScenario, Frontend, NoCalls, PlannedRun, Project, RequestHint, baseline, calls, upgrade,
};

/// A project that is ready to run.
#[derive(Clone)]
pub struct Testbed(pub(crate) Project);

/// The reason why a project cannot run.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Invalid(#[from] Diagnostics),
    /// The record of a discovery run in which no request worked, or none that needs a datastore.
    #[error("{}", describe_discovery(&.0.summary))]
    NoWorkingRequest(Box<RunRecord>),
    /// The local machine denies the sandbox, or the discovery run has no result.
    #[error("{0}")]
    Simulator(String),
}

impl Testbed {
    /// Prepares a project for the simulation. Runs discovery if the project has no scenario file,
    /// the baseline if generated faults depend on it, and each accepted finding that has no size.
    pub fn open(project: Project) -> Result<Self, OpenError> {
        project.check_sandbox()?;
        let mut testbed = Self::open_unchecked(project)?;
        testbed.0.findings = testbed.bounded_findings().into();
        Ok(testbed)
    }

    /// Like [`Self::open`], but tests the sandbox only for discovery and the baseline. Use it if
    /// other machines simulate the runs.
    pub fn open_unchecked(mut project: Project) -> Result<Self, OpenError> {
        let default = DefaultScenario::discover(&project)?;
        if default.is_some() || project.selection.from.is_some() {
            project = project.with_scenario(project.final_scenario(default.as_ref())?)?;
            project.has_expensive_start =
                default.is_some_and(|it| it.discovery.has_expensive_start);
        }
        Self::with_baseline(project)
    }

    /// Like [`Self::open`], but generates only what [`Self::open_real`] does. Use it for runs that
    /// get a [real plan](PlannedRun::with_real_plan).
    pub fn open_guarded(project: Project) -> Result<Self, OpenError> {
        project.check_sandbox()?;
        let default = DefaultScenario::discover(&project)?;
        Self::with_baseline(guard(project, default.as_ref(), None, Project::with_scenario)?)
    }

    fn with_baseline(mut project: Project) -> Result<Self, OpenError> {
        if project.generator.needs_baseline(&project.selection) {
            project.check_sandbox()?;
            let baseline = baseline::run(&project)?;
            project.generator.set_baseline(baseline);
            project.generator.infer_leaders();
        }
        Ok(Self(project))
    }

    /// Returns this testbed with [`Selection::shift_steps`], or `None` if its runs would be the same.
    pub fn with_shifted_steps(&self) -> Result<Option<Self>, OpenError> {
        let Project { selection, generator, .. } = &self.0;
        if selection.shift_steps || selection.call_fault.is_some() || !generator.has_timed_steps() {
            return Ok(None);
        }
        let mut project = self.0.clone();
        project.selection.shift_steps = true;
        Self::open_unchecked(project).map(Some)
    }

    /// Runs seed [`BASELINE_SEED`](squall_explore::BASELINE_SEED) without faults, and returns its
    /// distinct calls. Fails if it does not pass or has none.
    pub fn find_calls(&self, scope: CallScope) -> Result<CallInventory, NoCalls> {
        calls::find(&self.0, scope)
    }

    /// Returns this testbed with [`Selection::call_fault`].
    #[must_use]
    pub fn with_call_fault(&self, fault: CallFault) -> Self {
        let mut project = self.0.clone();
        project.selection.call_fault = Some(fault);
        Self(project)
    }

    /// Returns this testbed with [`Selection::experiments`].
    #[must_use]
    pub fn with_experiments(&self, names: Vec<String>) -> Self {
        let mut project = self.0.clone();
        project.selection.experiments = names;
        Self(project)
    }

    /// Reads and prepares a project for Docker or Kubernetes. Its runs must not be simulated.
    ///
    /// Discovery and the baseline use the simulation with `programs`, because a measurement on a
    /// real platform would give the same seed different faults each time.
    pub fn open_real(
        file: &Path,
        selection: &Selection,
        programs: &ProgramRegistry,
        frontend: Arc<dyn Frontend>,
    ) -> Result<Self, OpenError> {
        if selection.branch.is_some() {
            let message =
                "`--branch` requires the simulation, because real runs are not deterministic";
            return Err(Diagnostics::from(Diagnostic::new(message)).into());
        }

        let mut registry = real_registry(programs);
        upgrade::allow(&mut registry, selection);
        // The platform obtains its own images. Local copies are needed only to find the harness.
        let mut with_images = registry.clone();
        let lookup =
            images::lookup(registry.permissions.clone(), PullMode::Disabled, frontend.clone());
        with_images.images = Some(ImageLookup::new(lookup));

        let real = |scenario: Scenario| {
            let base = plan(scenario.clone(), &registry)?;
            Ok::<_, Diagnostics>(Project {
                generator: RunGenerator::new(base, harness(&plan(scenario, &with_images)?)?)?,
                selection: selection.clone(),
                programs: registry.clone(),
                frontend: frontend.clone(),
                examples: Arc::default(),
                is_from_files: false,
                controls: ControlCache::new(),
                findings: Arc::default(),
                has_expensive_start: false,
            })
        };

        let (mut scenario, _) = read_scenario(file, selection, &registry, &*frontend)?;
        upgrade::prepare(&mut scenario, selection)?;
        let project = real(scenario)?;
        let read_simulated = || Project::read(file, selection, programs, frontend.clone());

        let mut default = None;
        if project.needs_discovery() || !selection.requests.is_empty() {
            let found = match read_simulated() {
                Ok(simulated) => DefaultScenario::discover(&simulated)?,
                Err(errors) if !selection.requests.is_empty() => return Err(errors.into()),
                // The real platform may accept what the simulation rejects.
                Err(errors) => {
                    frontend.print(&format!("note: no requests are discovered, because the system cannot be simulated: {errors}"));
                    None
                }
            };
            default = Some(found.unwrap_or_else(|| DefaultScenario::unverified(project.base())));
        }

        let upgraded = selection.from.is_some().then(read_simulated).transpose()?;
        let mut project = guard(project, default.as_ref(), upgraded.as_ref(), |_, it| real(it))?;
        if project.generator.needs_baseline(selection) {
            set_simulated_baseline(&mut project, selection, programs, &frontend)?;
        }
        Ok(Self(project.with_findings(file, selection)?))
    }

    /// Returns the run of a seed, by default of [`Self::default_seed`].
    ///
    /// # Errors
    ///
    /// Fails if `explore` is selected and no phase has a budget for faults, or if the generated
    /// steps are invalid.
    pub fn plan(&self, seed: Option<u64>) -> Result<PlannedRun, Diagnostics> {
        self.plan_branch(seed, self.0.selection.branch)
    }

    /// Like [`Self::plan`], with this branch instead of the selected one.
    pub fn plan_branch(
        &self,
        seed: Option<u64>,
        branch: Option<Branch>,
    ) -> Result<PlannedRun, Diagnostics> {
        let Project { generator, selection, .. } = &self.0;
        if selection.explore && !generator.has_budget() {
            let origin = Origin::new(self.base().scenario.file.clone(), 0);
            let error = Diagnostic::at(origin, "nothing to explore: no phase has an `explore`");
            let help = "add the faults and their targets to a phase: `explore: {faults: [kill], services: [NAME]}`";
            return Err(error.help(help).into());
        }
        let seed = seed.unwrap_or(self.default_seed());
        let mut plan = generator.plan(seed, selection)?.into_owned();
        plan.branch = branch.map(|name| generator.branch(seed, selection, name));
        let source = generator.plan(BASELINE_SEED, &Selection::default())?.into_owned();
        Ok(PlannedRun { control_source: Some(Arc::new(source)), ..self.0.run(plan, seed) })
    }

    /// Returns the run of a scenario with its own seed, and generates nothing. Shrinking uses this
    /// for scenarios that it derives from a run of [`Self::plan`].
    ///
    /// # Errors
    ///
    /// Fails if the scenario is invalid.
    pub fn plan_scenario(&self, scenario: Scenario) -> Result<PlannedRun, Diagnostics> {
        self.0.plan_scenario(scenario)
    }

    /// Returns the faults that [`Self::plan`] generates from a seed. See [`RunGenerator::faults`].
    pub fn generated_faults(&self, seed: u64) -> Vec<Vec<ScenarioStep>> {
        self.0.generator.faults(seed, &self.0.selection)
    }

    /// See [`RunGenerator::inferred_roles`].
    pub fn inferred_roles(&self) -> &[squall_scenario::file::ScenarioRole] {
        self.0.generator.inferred_roles()
    }

    /// Returns the scenario's `seed`, or 1.
    pub fn default_seed(&self) -> u64 {
        self.base().scenario.seed.unwrap_or(DEFAULT_SEED)
    }

    /// Returns the plan without generated commands and faults. It must not be run.
    pub fn base(&self) -> &ScenarioPlan {
        self.0.base()
    }

    /// See [`Project::request_hint`].
    pub fn request_hint(&self) -> Option<RequestHint> {
        self.0.request_hint()
    }

    pub fn findings(&self) -> &[FindingFile] {
        &self.0.findings
    }

    /// Returns this testbed as the source of findings. `selection` must be masked.
    pub fn source<'a>(&'a self, file: &'a Path, selection: &'a Selection) -> Source<'a> {
        self.0.source(file, selection)
    }

    /// Returns true if discovery has found the system expensive to start.
    pub fn has_expensive_start(&self) -> bool {
        self.0.has_expensive_start
    }

    /// See [`Frontend::print`].
    pub fn print(&self, line: &str) {
        self.0.frontend.print(line);
    }

    /// Returns true if any phase has an `explore` budget.
    pub fn has_budget(&self) -> bool {
        self.0.generator.has_budget()
    }

    /// Describes the fault kinds and services that are never part of a generated fault. Empty if no
    /// faults are generated.
    pub fn notes(&self) -> Vec<String> {
        if self.0.selection.explore { self.0.generator.notes() } else { Vec::new() }
    }
}

/// Runs the baseline of a project for a real platform in the simulation, and gives the result to
/// the project's generator.
fn set_simulated_baseline(
    project: &mut Project,
    selection: &Selection,
    programs: &ProgramRegistry,
    frontend: &Arc<dyn Frontend>,
) -> Result<(), Diagnostics> {
    let result = plan(Scenario::clone(&project.base().scenario), programs)
        .and_then(|plan| Project::from_plan(plan, selection, programs, frontend.clone()))
        .and_then(|simulated| baseline::run(&Project { is_from_files: true, ..simulated }));
    match result {
        Ok(mut baseline) => {
            if !std::mem::take(&mut baseline.events).is_empty() {
                frontend.print(
                    "note: failpoints are generated only in the simulation, so a seed may have other faults there",
                );
            }
            project.generator.set_baseline(baseline);
        }
        Err(errors) if project.generator.measures_workload() => return Err(errors),
        Err(_) => frontend.print(
            "note: the system cannot be simulated, so peers are derived only from its manifests",
        ),
    }
    Ok(())
}

/// Returns why no request worked in a discovery run, followed by its notes.
fn describe_discovery(Summary { scenario, unsupported, notes, .. }: &Summary) -> String {
    let lines = notes.iter().flat_map(|note| note.lines()).flat_map(|line| ["\n  ", line]);
    format!("{scenario}: {}{}", unsupported.join("; "), String::from_iter(lines))
}
