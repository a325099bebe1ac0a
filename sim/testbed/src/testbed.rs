//! Opens a project, and plans the run of each seed.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_finding::FindingFile;
use squall_host::Diagnostics;
use squall_record::calls::{CallFault, CallInventory, CallScope};
use squall_record::{Branch, Selection};
use squall_scenario::file::{ScenarioRole, ScenarioStep};
use squall_scenario::{Scenario, ScenarioPlan};

use crate::calls::{self, NoCalls};
use crate::findings;
use crate::probes::{self, Probed, baseline};
use crate::project::{DEFAULT_SEED, Project, RequestHint};
use crate::request::{OpenError, Request, Source, Target};
use crate::run::PlannedRun;

/// A project that is ready to run.
#[derive(Clone)]
pub struct Testbed {
    project: Project,
    /// The scenario that runs, before planning has added what depends on the files.
    scenario: Arc<Scenario>,
    start_cost: Option<Duration>,
}

impl Testbed {
    /// Runs the probes that the project needs, generates its scenario, and plans it for its platform.
    pub fn open(mut project: Project) -> Result<Self, OpenError> {
        let is_local = project.planner.request.target == Target::Simulation;
        if is_local {
            project.check_sandbox()?;
        }

        let Probed { scenario: mut generated, start_cost } = probes::run(&project)?;
        let mut scenario = project.written.clone();
        if generated != *project.base().scenario {
            project = project.with_scenario(generated.clone())?;
            generated.system.start_time = scenario.system.start_time;
            scenario = Arc::new(generated);
        }
        baseline::add(&mut project)?;
        if is_local {
            project.findings = findings::bounded(&project).into();
        }
        Ok(Self { project, scenario, start_cost })
    }

    /// Returns a request for this testbed's scenario as it has been generated, to run it on another platform or
    /// with other files. The options that have changed the scenario are not applied again.
    pub fn request(&self) -> Request {
        let request = self.project.planner.request.clone();
        let source = Source::Code(Box::new(request.code_for(Scenario::clone(&self.scenario))));
        let selection = Selection {
            implementations: Vec::new(),
            setup: Vec::new(),
            test: None,
            requests: Vec::new(),
            from: None,
            ..request.selection.clone()
        };
        Request { source, selection, ..request }
    }

    /// Returns this testbed with [`Selection::shift_steps`], or `None` if its runs would be the same.
    pub fn with_shifted_steps(&self) -> Result<Option<Self>, OpenError> {
        let Selection { shift_steps, call_fault, .. } = self.project.selection();
        if *shift_steps || call_fault.is_some() || !self.project.generator.has_timed_steps() {
            return Ok(None);
        }
        let mut shifted = self.with_selection(|it| it.shift_steps = true);
        baseline::add(&mut shifted.project)?;
        Ok(Some(shifted))
    }

    /// Runs seed [`BASELINE_SEED`](squall_explore::BASELINE_SEED) without faults, and returns its
    /// distinct calls. Fails if it does not pass or has none.
    pub fn find_calls(&self, scope: CallScope) -> Result<CallInventory, NoCalls> {
        calls::find(&self.project, scope)
    }

    /// Returns this testbed with [`Selection::call_fault`].
    #[must_use]
    pub fn with_call_fault(&self, fault: CallFault) -> Self {
        self.with_selection(|it| it.call_fault = Some(fault))
    }

    /// Returns this testbed with [`Selection::experiments`].
    #[must_use]
    pub fn with_experiments(&self, names: Vec<String>) -> Self {
        self.with_selection(|it| it.experiments = names)
    }

    fn with_selection(&self, change: impl FnOnce(&mut Selection)) -> Self {
        let mut testbed = self.clone();
        change(&mut testbed.project.planner.request.selection);
        testbed
    }

    /// Returns the run of a seed, by default of [`Self::default_seed`].
    ///
    /// # Errors
    ///
    /// Fails if `explore` is selected and no phase has a budget for faults, or if the generated
    /// steps are invalid.
    pub fn plan(&self, seed: Option<u64>) -> Result<PlannedRun, Diagnostics> {
        self.project.plan(seed, self.project.selection())
    }

    /// Like [`Self::plan`], with this branch instead of the selected one.
    pub fn plan_branch(
        &self,
        seed: Option<u64>,
        branch: Option<Branch>,
    ) -> Result<PlannedRun, Diagnostics> {
        self.project.plan(seed, &Selection { branch, ..self.project.selection().clone() })
    }

    /// Returns the run of a scenario with its own seed, and generates nothing. Shrinking uses this
    /// for scenarios that it derives from a run of [`Self::plan`].
    ///
    /// # Errors
    ///
    /// Fails if the scenario is invalid.
    pub fn plan_scenario(&self, scenario: Scenario) -> Result<PlannedRun, Diagnostics> {
        self.project.plan_scenario(scenario)
    }

    /// Returns the faults that [`Self::plan`] generates from a seed, for each phase.
    pub fn generated_faults(&self, seed: u64) -> Vec<Vec<ScenarioStep>> {
        self.project.generator.faults(seed, self.project.selection())
    }

    /// Returns the roles that generated faults use, and that the scenario does not declare.
    pub fn inferred_roles(&self) -> &[ScenarioRole] {
        self.project.generator.inferred_roles()
    }

    /// Returns the scenario's `seed`, or 1.
    pub fn default_seed(&self) -> u64 {
        self.base().scenario.seed.unwrap_or(DEFAULT_SEED)
    }

    /// Returns the plan without generated commands and faults. It must not be run.
    pub fn base(&self) -> &ScenarioPlan {
        self.project.base()
    }

    /// Returns a hint if Squall has chosen the requests, and checks no writes.
    pub fn request_hint(&self) -> Option<RequestHint> {
        self.project.request_hint()
    }

    pub fn findings(&self) -> &[FindingFile] {
        &self.project.findings
    }

    /// Returns this testbed as the source of findings. `selection` must be masked.
    pub fn source<'a>(
        &'a self,
        file: &'a Path,
        selection: &'a Selection,
    ) -> squall_finding::Source<'a> {
        self.project.source(file, selection)
    }

    /// See [`Project::written`].
    pub fn written(&self) -> &Scenario {
        self.project.written()
    }

    /// Returns the estimated CPU time of a start of the system, if discovery has simulated one.
    pub fn start_cost(&self) -> Option<Duration> {
        self.start_cost
    }

    /// See [`Frontend::print`](crate::Frontend::print).
    pub fn print(&self, line: &str) {
        self.project.frontend().print(line);
    }

    /// Returns true if any phase has an `explore` budget.
    pub fn has_budget(&self) -> bool {
        self.project.generator.has_budget()
    }

    /// Describes the fault kinds and services that are never part of a generated fault. Empty if no
    /// faults are generated.
    pub fn notes(&self) -> Vec<String> {
        if self.project.selection().explore { self.project.generator.notes() } else { Vec::new() }
    }
}
