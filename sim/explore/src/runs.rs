//! Turns a planned scenario into the plan of one seed, with its test commands and generated faults.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use squall_fault::random::without_reseeding;
use squall_host::Diagnostics;
use squall_record::calls::{CallFault, CallFaultKind, CallRow};
use squall_record::{Branch, Implementation, Selection};
use squall_scenario::file::explore::{ExploreBudget, ExploreFault};
use squall_scenario::file::{PhaseLength, ScenarioRole, ScenarioStep};
use squall_scenario::plan::{BranchFaults, PlannedBranch};
use squall_scenario::{Scenario, ScenarioPlan, TestHarness};

use crate::baseline::{self, BASELINE_SEED, Baseline};
use crate::calls;
use crate::commands::{self, DRIVER_PHASE, generate_commands};
use crate::generate::{generate, generate_branch, impossible_faults, steps};
use crate::layout::SystemLayout;
use crate::shift::{is_timed, shift_steps};

/// Duration of the default scenario for a system that has assertions but no test template.
const ASSERTIONS_PHASE: Duration = Duration::from_secs(180);

/// A scenario from which each seed generates a run.
#[derive(Clone, Debug)]
pub struct RunGenerator {
    plan: ScenarioPlan,
    harness: TestHarness,
    layout: SystemLayout,
    /// The roles that generated faults add to the scenario.
    inferred_roles: Vec<ScenarioRole>,
}

impl RunGenerator {
    /// Combines a plan with the harness that was found in its containers. A default scenario is
    /// replaced by one for the harness.
    pub fn new(mut plan: ScenarioPlan, harness: TestHarness) -> Result<Self, Diagnostics> {
        let has_templates = !harness.templates.is_empty();
        if has_templates || harness.uses_sdk {
            let mut scenario = Scenario::clone(&plan.scenario);
            scenario.antithesis.sdk.get_or_insert(true);
            if scenario.is_starter && !scenario.has_workload() {
                let (description, length) = if has_templates {
                    ("The commands of a test template run against the system.", DRIVER_PHASE)
                } else {
                    ("The system runs while its assertions are checked.", ASSERTIONS_PHASE)
                };
                scenario.use_single_phase(description, "run", PhaseLength::For(length));
            }
            plan = plan.with_scenario(scenario)?;
        }
        let commands = harness.commands().cloned().collect();
        // Validate the commands of all templates now, and not only when a seed selects them.
        let with_commands =
            plan.with_scenario(Scenario { commands, ..(*plan.scenario).clone() })?;
        if plan.scenario.default_properties.commands_succeed {
            let names =
                harness.commands().filter_map(|command| commands::exec(command).property_name());
            plan.expected_commands = names.collect();
        }
        let layout = SystemLayout::from_plan(&with_commands);
        Ok(Self { layout, plan, harness, inferred_roles: Vec::new() })
    }

    /// Returns the plan without generated commands and faults. It must not be run.
    pub fn base(&self) -> &ScenarioPlan {
        &self.plan
    }

    pub fn harness(&self) -> &TestHarness {
        &self.harness
    }

    /// Returns true if any phase has an `explore` budget.
    pub fn has_budget(&self) -> bool {
        self.plan.scenario.budgets().next().is_some()
    }

    /// Returns true if [`Selection::shift_steps`] has an effect.
    pub fn has_timed_steps(&self) -> bool {
        self.plan.scenario.steps().any(is_timed)
    }

    /// Returns true if the runs of `selection` depend on [`RunGenerator::set_baseline`], and it has
    /// not been called.
    pub fn needs_baseline(&self, selection: &Selection) -> bool {
        let mut phases = self.plan.scenario.phases.iter();
        let shifts_in_unknown_length = selection.shift_steps
            && phases.any(|it| it.length.fixed().is_none() && it.steps.iter().any(is_timed));
        self.layout.connections.is_none()
            && (shifts_in_unknown_length || (selection.explore && self.faults_need_baseline()))
    }

    fn faults_need_baseline(&self) -> bool {
        let mut budgets = self.plan.scenario.budgets();
        let uses_peers = |kind: &ExploreFault| {
            matches!(kind, ExploreFault::Partition | ExploreFault::OneWay | ExploreFault::Reset)
        };
        let needs_connections = |budget: &ExploreBudget| {
            self.layout.has_ambiguous_replicas()
                || self.layout.replica_sets().iter().any(|set| set.members.len() > 2)
                || (self.layout.containers().count() > 1 && budget.kinds().iter().any(uses_peers))
        };
        self.measures_workload() || self.has_failpoints() || budgets.any(needs_connections)
    }

    /// Returns true if the run without faults must count the events of guests and Rust services.
    pub fn has_failpoints(&self) -> bool {
        let mut budgets = self.plan.scenario.budgets();
        (self.layout.has_threads || self.has_rust_services())
            && budgets.any(|budget| budget.kinds().contains(&ExploreFault::Failpoint))
    }

    fn has_rust_services(&self) -> bool {
        self.plan.outline.containers.iter().any(|it| it.implementation == Implementation::Service)
    }

    /// Returns true if a phase has no faults at all without [`RunGenerator::set_baseline`].
    pub fn measures_workload(&self) -> bool {
        let mut phases = self.plan.scenario.phases.iter();
        phases.any(|phase| phase.explore.is_some() && phase.length.workload().is_some())
    }

    /// Returns the plan of a baseline run in which a leader is replaced, if the system may have one.
    /// `selection` must not have `explore`.
    pub fn plan_failover(&self, selection: &Selection) -> Option<ScenarioPlan> {
        if self.measures_workload() {
            return None; // the pause would prolong it
        }
        let scenario = self.with_commands(BASELINE_SEED, selection);
        self.plan.with_scenario(baseline::with_failover(scenario, &self.layout)?).ok()
    }

    pub fn set_baseline(&mut self, baseline: Baseline) {
        self.layout.baseline = baseline.durations;
        self.layout.connections = Some(baseline.connections);
        self.layout.events = baseline.events;
        self.layout.failover_times = baseline.failover_times;
    }

    /// Gives each cluster of the baseline a role for its leader. Only the simulation can resolve it.
    pub fn infer_leaders(&mut self) {
        self.inferred_roles.extend(self.layout.add_inferred_leaders());
    }

    /// Returns the roles that generated faults use, and that the scenario does not declare.
    pub fn inferred_roles(&self) -> &[ScenarioRole] {
        &self.inferred_roles
    }

    /// Describes the fault kinds and services that are never part of a generated fault.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = impossible_faults(&self.plan.scenario, &self.layout);
        let mut budgets = self.plan.scenario.budgets();
        let client = self.plan.scenario.generated_workload.as_ref().and_then(|it| it.client_only());
        let names = self.layout.untargeted.iter().map(String::as_str);
        let names = Vec::from_iter(names.filter(|name| Some(*name) != client)).join(", ");
        if !names.is_empty() && budgets.any(|budget| budget.services.is_empty()) {
            notes.push(format!(
                "generated faults target only servers, not {names}; set `explore.services` to change that"
            ));
        }
        notes
    }

    /// Returns the generated faults of one seed, for each phase of [`Self::base`]. Empty without
    /// `explore`, and if there is a test template, because its commands add phases.
    pub fn faults(&self, seed: u64, selection: &Selection) -> Vec<Vec<ScenarioStep>> {
        if !selection.explore || !self.harness.templates.is_empty() {
            return Vec::new();
        }
        steps(&self.written(seed, selection), &self.layout, seed)
    }

    /// Returns the plan of one seed. It has generated faults only if `explore` is selected.
    pub fn plan(
        &self,
        seed: u64,
        selection: &Selection,
    ) -> Result<Cow<'_, ScenarioPlan>, Diagnostics> {
        if let Some(fault) = &selection.call_fault {
            return self.plan_calls(seed, Some(fault)).map(Cow::Owned);
        }
        self.plan.scenario.check_experiments(&selection.experiments)?;
        let is_as_written =
            !selection.explore && !selection.shift_steps && selection.experiments.is_empty();
        if is_as_written && self.harness == TestHarness::default() {
            return Ok(Cow::Borrowed(&self.plan));
        }
        let mut scenario = self.with_commands(seed, selection);
        if selection.explore {
            scenario = generate(&scenario, &self.layout, seed);
            scenario.roles.extend_from_slice(&self.inferred_roles);
            // This includes the written steps, whose targets a generated fault may have stopped.
            scenario.allow_ineffective_faults = true;
        }
        self.plan.with_scenario(scenario).map(Cow::Owned)
    }

    /// Returns the plan of one seed with no fault other than `fault`, and without expectations.
    pub fn plan_calls(
        &self,
        seed: u64,
        fault: Option<&CallFault>,
    ) -> Result<ScenarioPlan, Diagnostics> {
        let mut scenario = self.for_calls(seed);
        calls::remove_faults(&mut scenario);
        if let Some(fault) = fault {
            calls::add_fault(&mut scenario, fault)?;
        }
        self.plan.with_scenario(scenario)
    }

    /// Returns a function from the index of a phase of [`Self::plan_calls`] and a service to the
    /// faults with which its syscalls may be tested.
    pub fn permitted_crashes(&self, seed: u64) -> impl Fn(usize, &str) -> Vec<CallFaultKind> {
        let scenario = self.for_calls(seed);
        move |phase, service| calls::permitted_crashes(&scenario, &self.layout, phase, service)
    }

    /// Removes the kills that a budget with `model` or `faults` forbids from calls between services.
    pub fn remove_forbidden_kills(&self, seed: u64, rows: &mut [CallRow]) {
        let scenario = self.for_calls(seed);
        calls::remove_forbidden_kills(&scenario, &self.layout, rows);
    }

    /// Returns a branch of the plan that [`Self::plan`] returns. It keeps the test commands.
    pub fn branch(&self, seed: u64, selection: &Selection, name: Branch) -> PlannedBranch {
        let faults = selection.explore.then(|| -> Arc<dyn BranchFaults> {
            let scenario = self.with_commands(seed, selection);
            let layout = self.layout.clone();
            Arc::new(BranchGenerator { scenario, layout, seed, branch_seed: name.seed })
        });
        PlannedBranch { name, faults }
    }

    /// Returns the scenario in which single calls are tested.
    fn for_calls(&self, seed: u64) -> Scenario {
        let mut scenario = self.with_commands(seed, &Selection::default());
        scenario.replace_experiments();
        scenario
    }

    fn with_commands(&self, seed: u64, selection: &Selection) -> Scenario {
        let written = self.written(seed, selection);
        if self.harness == TestHarness::default() {
            written.into_owned()
        } else {
            generate_commands(&written, &self.harness, seed)
        }
    }

    /// Returns the scenario without generated commands and faults.
    fn written(&self, seed: u64, selection: &Selection) -> Cow<'_, Scenario> {
        let mut scenario = Cow::Borrowed(&*self.plan.scenario);
        if !selection.experiments.is_empty() {
            scenario.to_mut().select_experiments(&selection.experiments);
        }
        if selection.shift_steps {
            scenario = Cow::Owned(shift_steps(&scenario, &self.layout, seed));
        }
        scenario
    }
}

#[derive(Debug)]
struct BranchGenerator {
    /// The scenario without generated faults.
    scenario: Scenario,
    layout: SystemLayout,
    seed: u64,
    branch_seed: u64,
}

impl BranchFaults for BranchGenerator {
    fn generate(&self, elapsed: &[Duration]) -> Scenario {
        let Self { scenario, layout, seed, branch_seed } = self;
        // The run has been reseeded, but the faults that have started must be generated as before.
        without_reseeding(|| generate_branch(scenario, layout, *seed, *branch_seed, elapsed))
    }
}
