//! Reduces a failing scenario to a small one that fails in the same way.
//!
//! | module | contents |
//! |---|---|
//! | [`size`] | the size order; every accepted candidate is smaller, so the search terminates |
//! | `subset` | delta debugging |
//! | `structure` | removes checks, steps, phases, clients and services |
//! | `numbers` | reduces and rounds durations, rates and percentages |
//! | `action` | simplifies a step's action |
//! | `timing` | fault overlap and recovery time, which a candidate must not worsen |
//!
//! Each candidate is serialized and parsed again before it runs, so the result can be saved as a
//! file that replays. A candidate that is invalid or cannot be planned counts as not failing.
//!
//! A failure caused by faults must remain caused by faults. A failing candidate is therefore also
//! run without its steps; if it still fails (for example because a required service was removed),
//! it is a different failure and is rejected. For the same reason, a candidate may not have more
//! concurrent faults or less recovery time than the original.
//!
//! The search is deterministic: it uses no clock and no randomness. The caller runs the candidates
//! and reports their failures.

mod action;
mod numbers;
pub mod size;
mod structure;
mod subset;
mod timing;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

use squall_scenario::Scenario;
use squall_scenario::file::write::write;

use crate::layout::SystemLayout;
pub use size::ScenarioSize;
use squall_record::FailedCheck;

/// The failure to preserve, and the search's run limit.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkGoal<'a> {
    /// The check that every accepted candidate must fail. Other checks may fail too.
    pub failed_check: &'a FailedCheck,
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
pub fn shrink(
    scenario: &Scenario,
    goal: &ShrinkGoal<'_>,
    run: &mut dyn FnMut(&Scenario) -> Vec<FailedCheck>,
    progress: &mut dyn FnMut(&ShrinkStatistics) -> ControlFlow<()>,
) -> ShrunkScenario {
    let size = ScenarioSize::new(scenario, goal.layout);
    let mut search = ShrinkSearch {
        goal,
        run,
        progress,
        best: scenario.clone(),
        seen: BTreeSet::new(),
        controls: BTreeMap::new(),
        time_to_recover: timing::time_to_recover(scenario, goal.failed_check),
        is_caused_by_steps: false,
        is_ended: false,
        statistics: ShrinkStatistics {
            runs: 0,
            kept: BTreeMap::new(),
            size_before: size,
            size,
            is_finished: false,
        },
    };
    search.is_caused_by_steps = !search.fails_without_steps(scenario);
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

struct ShrinkSearch<'a> {
    goal: &'a ShrinkGoal<'a>,
    run: &'a mut dyn FnMut(&Scenario) -> Vec<FailedCheck>,
    progress: &'a mut dyn FnMut(&ShrinkStatistics) -> ControlFlow<()>,
    best: Scenario,
    /// Serialized candidates that have already been run.
    seen: BTreeSet<String>,
    /// Cached results of control runs (candidates without their steps), keyed by serialized
    /// scenario.
    controls: BTreeMap<String, bool>,
    /// Time between the last step of earlier phases and the phase whose expectation fails, in the
    /// original scenario. Shrinking must not reduce it.
    time_to_recover: Option<Duration>,
    is_caused_by_steps: bool,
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
        if size >= self.statistics.size || self.is_harsher(&candidate) {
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
        let fails = self.fails(&candidate)
            && !(self.is_caused_by_steps && self.fails_without_steps(&candidate));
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

    fn fails_without_steps(&mut self, scenario: &Scenario) -> bool {
        let mut control = scenario.clone();
        for phase in &mut control.phases {
            phase.steps.clear();
        }
        let text = write(&control, "");
        if let Some(fails) = self.controls.get(&text) {
            return *fails;
        }
        let fails = self.fails(&control);
        self.controls.insert(text, fails);
        fails
    }

    /// Returns true if the scenario fails the check that shrinking preserves. Returns false once
    /// the run limit is reached.
    fn fails(&mut self, scenario: &Scenario) -> bool {
        if self.is_ended || self.statistics.runs >= self.goal.runs_max {
            self.is_ended = true;
            return false;
        }
        self.statistics.runs += 1;
        let fails = (self.run)(scenario).contains(self.goal.failed_check);
        self.is_ended = (self.progress)(&self.statistics).is_break();
        fails
    }
}
