//! Reduces a failing scenario to a small one that fails in the same way.
//!
//! | module | idea |
//! |---|---|
//! | [`size`] | what smaller means; every step of a search makes it smaller, so a search ends |
//! | `subset` | delta debugging: which of several things are needed |
//! | `structure` | judgements, steps, phases, clients, services: left out |
//! | `numbers` | times, rates, shares: shorter, fewer, rounder |
//! | `act` | simpler forms of what happens in a step |
//! | `timing` | how faults lie in time, which no candidate may make harsher |
//!
//! A candidate is written and read again before it runs, so what was found can be written as a file
//! that replays. A candidate that is not a good scenario, or that cannot be planned, is not a failure.
//!
//! A failure that faults cause must stay one: what fails without any step as well has become another
//! failure (a service was left out that the others need, say), so a candidate that fails is tried
//! without its steps, too. For the same reason there are never more faults at once than before: two
//! databases that die one after the other are not two that die together. Nor is there less
//! time to recover: a system that stays broken is not one that has yet to come back.
//!
//! The search knows no clock and no chance: the same scenario and the same answers give the same
//! result. It knows no run either; whoever calls it says how a candidate fails.

mod act;
mod numbers;
pub mod size;
mod structure;
mod subset;
mod timing;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

use squall_story::Scenario;
use squall_story::file::write::write;

use crate::facts::SystemFacts;
pub use size::ScenarioSize;
use squall_record::Breach;

/// What is searched for, and for how long.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkGoal<'a> {
    /// How the scenario fails; what is kept fails in the same way, and perhaps in others too.
    pub breach: &'a Breach,
    pub facts: &'a SystemFacts,
    /// The most candidates that are run.
    pub runs_max: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShrinkStatistics {
    pub runs: u64,
    /// Candidates that were kept, by what made them.
    pub kept: BTreeMap<&'static str, u64>,
    pub size_before: ScenarioSize,
    pub size: ScenarioSize,
    /// Whether there was nothing left to try; if not, the search was ended.
    pub is_finished: bool,
}

/// The smallest scenario that was found, and how.
#[derive(Clone, Debug)]
pub struct ShrunkScenario {
    pub scenario: Scenario,
    pub statistics: ShrinkStatistics,
}

/// Reduces `scenario`, which must fail as the goal says. `run` runs a candidate with its `seed`, and says all that
/// does not hold then. `progress` is told after each run and may end the search.
pub fn shrink(
    scenario: &Scenario,
    goal: &ShrinkGoal<'_>,
    run: &mut dyn FnMut(&Scenario) -> Vec<Breach>,
    progress: &mut dyn FnMut(&ShrinkStatistics) -> ControlFlow<()>,
) -> ShrunkScenario {
    let size = ScenarioSize::of(scenario, goal.facts);
    let mut search = ShrinkSearch {
        goal,
        run,
        progress,
        best: scenario.clone(),
        seen: BTreeSet::new(),
        controls: BTreeMap::new(),
        time_to_recover: timing::time_to_recover(scenario, goal.breach),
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
    run: &'a mut dyn FnMut(&Scenario) -> Vec<Breach>,
    progress: &'a mut dyn FnMut(&ShrinkStatistics) -> ControlFlow<()>,
    best: Scenario,
    /// The texts of the candidates that were run.
    seen: BTreeSet<String>,
    /// Whether these fail, by their texts: candidates without their steps.
    controls: BTreeMap<String, bool>,
    /// What the scenario had before the search.
    time_to_recover: Option<Duration>,
    is_caused_by_steps: bool,
    is_ended: bool,
    statistics: ShrinkStatistics,
}

impl ShrinkSearch<'_> {
    /// Keeps the best with a change, if it is smaller and still fails.
    fn keep(&mut self, what: &'static str, change: impl FnOnce(&mut Scenario)) -> bool {
        if self.is_ended {
            return false;
        }
        let mut candidate = self.best.clone();
        change(&mut candidate);
        let size = ScenarioSize::of(&candidate, self.goal.facts);
        if size >= self.statistics.size || self.is_harsher(&candidate) {
            return false;
        }
        let text = write(&candidate, "");
        let Ok(candidate) = Scenario::read(candidate.file.clone(), &text) else {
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

    /// Takes the first of several simpler forms that still fails, for as long as there is one.
    fn simplify<T>(
        &mut self,
        what: &'static str,
        simpler: impl Fn(&Scenario) -> Vec<T>,
        set: impl Fn(&mut Scenario, T),
    ) {
        let keeps_one = |search: &mut Self| {
            let mut forms = simpler(&search.best).into_iter();
            forms.any(|form| search.keep(what, |scenario| set(scenario, form)))
        };
        while keeps_one(self) {}
    }

    fn is_harsher(&self, candidate: &Scenario) -> bool {
        let left = timing::time_to_recover(candidate, self.goal.breach);
        timing::at_once(candidate) > timing::at_once(&self.best)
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

    /// Runs a scenario, if there is a run left.
    fn fails(&mut self, scenario: &Scenario) -> bool {
        if self.is_ended || self.statistics.runs >= self.goal.runs_max {
            self.is_ended = true;
            return false;
        }
        self.statistics.runs += 1;
        let fails = (self.run)(scenario).contains(self.goal.breach);
        self.is_ended = (self.progress)(&self.statistics).is_break();
        fails
    }
}
