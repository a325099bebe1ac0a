//! Reduces a failing scenario to a small one that fails in the same way.
//!
//! | module | contents |
//! |---|---|
//! | [`size`] | the size order; every accepted candidate is smaller, so the search terminates |
//! | `signature` | how a property fails, which a candidate must preserve |
//! | `subset` | delta debugging |
//! | `structure` | removes checks, properties, steps, phases, clients and services |
//! | `numbers` | reduces and rounds durations, rates and percentages |
//! | `action` | simplifies a step's action |
//! | `timing` | fault overlap and recovery time, which a candidate must not worsen |
//!
//! Each candidate is serialized and parsed again before it runs, so the result can be saved as a
//! file that replays. A candidate that is invalid or cannot be planned counts as not failing.
//!
//! A failure caused by faults must remain caused by faults. A failing candidate is therefore also
//! run without its faults; if it still fails (for example because a required service was removed),
//! it is a different failure and is rejected. For the same reason, a candidate may not have more
//! concurrent faults or less recovery time than the original. Likewise, a failure that needs no
//! fault but needs commands must disappear without them.
//!
//! A property must keep its [`FailureSignature`], and the workloads that precede it are never
//! removed, because they may create the data that it reads.
//!
//! The search is deterministic: it uses no clock and no randomness. The caller runs the candidates
//! and reports their failures.

mod action;
mod numbers;
mod signature;
pub mod size;
mod structure;
mod subset;
mod timing;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

use squall_scenario::Scenario;
use squall_scenario::file::write::write;
use squall_scenario::file::{ExecStep, StepAction};

use crate::layout::SystemLayout;
pub use signature::{CheckFailure, FailureSignature};
pub use size::ScenarioSize;
use squall_record::FailedCheck;

/// The failure to preserve, and the search's run limit.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkGoal<'a> {
    /// The check that every accepted candidate must fail. Other checks may fail too.
    pub failed_check: &'a FailedCheck,
    /// How the check must fail, if it is a property.
    pub signature: Option<&'a FailureSignature>,
    pub layout: &'a SystemLayout,
    /// Maximum number of candidates to run.
    pub runs_max: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShrinkStatistics {
    pub runs: u64,
    /// Number of accepted candidates per kind of reduction.
    pub kept: BTreeMap<&'static str, u64>,
    pub size_before: ScenarioSize,
    pub size: ScenarioSize,
    /// Whether the search ran out of candidates, as opposed to being stopped early.
    pub is_finished: bool,
}

/// The smallest failing scenario found, with search statistics.
#[derive(Clone, Debug)]
pub struct ShrunkScenario {
    pub scenario: Scenario,
    pub statistics: ShrinkStatistics,
}

/// Shrinks `scenario`, which must fail the goal's check. `run` runs a candidate with its `seed` and
/// returns the failed checks. `progress` is called after each run and can stop the search.
pub fn shrink<F: Into<CheckFailure>>(
    scenario: &Scenario,
    goal: &ShrinkGoal<'_>,
    run: &mut dyn FnMut(&Scenario) -> Vec<F>,
    progress: &mut dyn FnMut(&ShrinkStatistics) -> ControlFlow<()>,
) -> ShrunkScenario {
    let size = ScenarioSize::new(scenario, goal.layout);
    let mut search = ShrinkSearch {
        goal,
        run: &mut |scenario| run(scenario).into_iter().map(Into::into).collect(),
        progress,
        best: scenario.clone(),
        seen: BTreeSet::new(),
        controls: BTreeMap::new(),
        time_to_recover: timing::time_to_recover(scenario, goal.failed_check),
        cause: None,
        is_ended: false,
        statistics: ShrinkStatistics {
            runs: 0,
            kept: BTreeMap::new(),
            size_before: size,
            size,
            is_finished: false,
        },
    };
    let mut causes = [FailureCause::Faults, FailureCause::Steps].into_iter();
    search.cause = causes.find(|cause| !search.fails_without(*cause, scenario));
    loop {
        let before = search.statistics.size;
        structure::reduce(&mut search);
        numbers::reduce(&mut search);
        if search.is_ended || search.statistics.size == before {
            break;
        }
    }
    search.statistics.is_finished = !search.is_ended;
    ShrunkScenario { scenario: search.best, statistics: search.statistics }
}

/// The steps without which a scenario does not fail.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FailureCause {
    /// All steps other than commands.
    Faults,
    /// All steps.
    Steps,
}

impl FailureCause {
    fn remove_from(self, scenario: &mut Scenario) {
        for phase in &mut scenario.phases {
            let steps = &mut phase.steps;
            steps.retain(|step| self == Self::Faults && matches!(step.action, StepAction::Exec(_)));
        }
    }
}

struct ShrinkSearch<'a> {
    goal: &'a ShrinkGoal<'a>,
    run: &'a mut dyn FnMut(&Scenario) -> Vec<CheckFailure>,
    progress: &'a mut dyn FnMut(&ShrinkStatistics) -> ControlFlow<()>,
    best: Scenario,
    /// Serialized candidates that have already been run.
    seen: BTreeSet<String>,
    /// Cached results of control runs (candidates without the `cause`), keyed by serialized
    /// scenario.
    controls: BTreeMap<String, bool>,
    /// Time between the last step of earlier phases and the phase whose expectation fails, in the
    /// original scenario. Shrinking must not reduce it.
    time_to_recover: Option<Duration>,
    /// `None` if the original scenario fails without any steps.
    cause: Option<FailureCause>,
    is_ended: bool,
    statistics: ShrinkStatistics,
}

impl ShrinkSearch<'_> {
    /// Applies `change` to the smallest failing scenario so far, and accepts the result if it is
    /// smaller and still fails.
    fn try_change(&mut self, what: &'static str, change: impl FnOnce(&mut Scenario)) -> bool {
        if self.is_ended {
            return false;
        }
        let mut candidate = self.best.clone();
        change(&mut candidate);
        let size = ScenarioSize::new(&candidate, self.goal.layout);
        if size >= self.statistics.size
            || self.is_harsher(&candidate)
            || self.lacks_setup(&candidate)
        {
            return false;
        }
        let text = write(&candidate, "");
        let invariants = squall_check::InvariantRegistry::with_types_of(&candidate.invariants);
        let Ok(candidate) = Scenario::read_as(candidate.file.clone(), &text, None, &invariants)
        else {
            return false;
        };
        if !self.seen.insert(text) {
            return false;
        }
        let fails = self.failure(&candidate).is_some_and(|failure| self.is_same(&failure))
            && !self.cause.is_some_and(|cause| self.fails_without(cause, &candidate));
        if fails {
            self.best = candidate;
            self.statistics.size = size;
            *self.statistics.kept.entry(what).or_default() += 1;
        }
        fails
    }

    /// Repeatedly replaces a value with the first simpler one for which the scenario still fails,
    /// until there is none.
    fn simplify<T>(
        &mut self,
        what: &'static str,
        simpler: impl Fn(&Scenario) -> Vec<T>,
        set: impl Fn(&mut Scenario, T),
    ) {
        let keeps_one = |search: &mut Self| {
            let mut forms = simpler(&search.best).into_iter();
            forms.any(|form| search.try_change(what, |scenario| set(scenario, form)))
        };
        while keeps_one(self) {}
    }

    fn is_harsher(&self, candidate: &Scenario) -> bool {
        let left = timing::time_to_recover(candidate, self.goal.failed_check);
        timing::max_concurrent(candidate) > timing::max_concurrent(&self.best)
            || left.zip(self.time_to_recover).is_some_and(|(left, had)| left < had)
    }

    /// Returns true if `failure` has the original's signature. The output must match too, unless a
    /// control run without faults shows that the candidate is otherwise intact.
    fn is_same(&self, failure: &CheckFailure) -> bool {
        self.goal.signature.is_none_or(|original| {
            let compare_output = !self.is_caused_by_faults();
            failure.signature.as_ref().is_some_and(|own| original.matches(own, compare_output))
        })
    }

    /// Returns true if the candidate lacks a command on which the failing property may depend: an
    /// earlier workload, or any earlier command other than a driver if neither a control run nor
    /// the output can show that it is not needed.
    fn lacks_setup(&self, candidate: &Scenario) -> bool {
        let Some(signature) = self.goal.signature else {
            return false;
        };
        let is_unverifiable = signature.last_line.is_empty() && !self.is_caused_by_faults();
        let workloads = self.best.phases.iter().filter_map(|phase| phase.length.workload());
        let is_setup = |exec: &&ExecStep| {
            exec.is_top_level_workload()
                || workloads.clone().any(|workload| workload == *exec)
                || (is_unverifiable && exec.driver.is_none())
        };
        let name = Some(&self.goal.failed_check.what);
        let all: Vec<&ExecStep> = self.best.exec_commands().collect();
        let failing = all.iter().rposition(|exec| exec.property_name().as_ref() == name);
        let mut setup = all[..failing.unwrap_or(all.len())].iter().copied().filter(is_setup);
        setup.any(|exec| {
            let mut kept = candidate.exec_commands();
            !kept.any(|own| own.target.value == exec.target.value && own.command == exec.command)
        })
    }

    fn is_caused_by_faults(&self) -> bool {
        self.cause == Some(FailureCause::Faults)
    }

    fn fails_without(&mut self, cause: FailureCause, scenario: &Scenario) -> bool {
        let mut control = scenario.clone();
        cause.remove_from(&mut control);
        let text = write(&control, "");
        if let Some(fails) = self.controls.get(&text) {
            return *fails;
        }
        let fails = self.failure(&control).is_some();
        self.controls.insert(text, fails);
        fails
    }

    /// Runs the scenario and returns its failure of the check that shrinking preserves. Returns
    /// `None` once the run limit is reached.
    fn failure(&mut self, scenario: &Scenario) -> Option<CheckFailure> {
        if self.is_ended || self.statistics.runs >= self.goal.runs_max {
            self.is_ended = true;
            return None;
        }
        self.statistics.runs += 1;
        let mut failures = (self.run)(scenario).into_iter();
        self.is_ended = (self.progress)(&self.statistics).is_break();
        failures.find(|failure| failure.check == *self.goal.failed_check)
    }
}
