//! Reduces a failing scenario to a small one that fails in the same way.
//!
//! | module | contents |
//! |---|---|
//! | [`size`] | the size order; every accepted candidate is smaller, so the search terminates |
//! | `search` | accepts or rejects candidates, and selects the runs that this requires |
//! | `failure` | the failure that a candidate must preserve |
//! | `truncate` | removes the steps and the time after the violation |
//! | `subset` | delta debugging |
//! | `structure` | removes checks, properties, steps, phases, clients and services |
//! | `numbers` | reduces and rounds durations, rates and percentages |
//! | `action` | simplifies a step's action |
//! | `failpoint` | simplifies a step's failpoint |
//! | `timing` | fault overlap and recovery time, which a candidate must not worsen |
//!
//! Each candidate is serialized and parsed again before it runs, so the result can be saved as a
//! file that replays. A candidate that is invalid or cannot be planned counts as not failing.
//!
//! A failure caused by faults must remain caused by faults. A failing candidate is therefore also
//! run without its faults; if it still fails (for example because a required service was removed),
//! it is a different failure and is rejected. For the same reason, a candidate may not have more
//! concurrent faults or less recovery time than the original, and one change may at most double the
//! requests. Likewise, a failure that needs no fault but needs commands must disappear without them.
//!
//! A failure must keep its [`Signature`](squall_record::Signature). The workloads that precede a
//! property are never removed, because they may create the data that it reads.
//!
//! The search is deterministic: it uses no clock and no randomness. The caller runs the candidates
//! and reports their failures. To run several at once, a [`Shrinker`] assumes that every run
//! without a result will pass, and continues to the runs that it would need next. A failure makes
//! those speculative runs obsolete. Only the runs of the sequential search affect the result and
//! count towards the limit.

mod action;
mod failpoint;
mod failure;
mod numbers;
mod search;
pub mod size;
mod structure;
mod subset;
mod timing;
mod truncate;

use std::num::NonZeroUsize;
use std::rc::Rc;

use squall_scenario::Scenario;

use crate::layout::SystemLayout;
pub use failure::CheckFailure;
use search::{FailureCause, SearchState, ShrinkSearch};
pub use size::ScenarioSize;
pub use subset::minimize;
pub use truncate::{ScenarioTime, ViolationTimes};

/// The failure to preserve, and the search's run limit.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkGoal<'a> {
    /// The failure of the original scenario. Every accepted candidate must have its signature.
    /// Other checks may fail too.
    pub failure: &'a CheckFailure,
    pub layout: &'a SystemLayout,
    /// Maximum number of runs, excluding obsolete speculative ones.
    pub runs_max: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShrinkStatistics {
    /// Number of runs whose results the search has used.
    pub runs: u64,
    pub size_before: ScenarioSize,
    pub size: ScenarioSize,
    /// Whether the search ran out of candidates, as opposed to being stopped early.
    pub is_finished: bool,
    /// Whether its last runs have made no progress, so that it has stopped.
    pub is_stalled: bool,
}

/// The smallest failing scenario found, with search statistics.
#[derive(Clone, Debug)]
pub struct ShrunkScenario {
    pub scenario: Scenario,
    /// The run in which `scenario` failed.
    pub run: RunId,
    pub statistics: ShrinkStatistics,
}

/// Identifies a scenario within one search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunId(usize);

impl RunId {
    /// The run of the original scenario, which precedes the search.
    pub const ORIGINAL: Self = Self(0);
}

/// A scenario that the caller must run with its `seed`.
#[derive(Clone, Debug, PartialEq)]
pub struct RunRequest {
    pub id: RunId,
    pub scenario: Rc<Scenario>,
}

/// A search for a smaller failing scenario, whose runs can be executed in parallel and complete in
/// any order.
#[derive(Debug)]
pub struct Shrinker<'a> {
    goal: ShrinkGoal<'a>,
    state: SearchState,
}

impl<'a> Shrinker<'a> {
    /// Starts a search from `scenario`, which must have the goal's failure.
    pub fn new(scenario: &Scenario, goal: ShrinkGoal<'a>) -> Self {
        Self { state: SearchState::new(scenario, &goal), goal }
    }

    /// Advances the search, and returns up to `count` runs without a result, most urgent first.
    /// Runs of earlier calls that are missing from the list are obsolete. The list is empty if the
    /// search has ended.
    pub fn next_runs(&mut self, count: NonZeroUsize) -> Vec<RunRequest> {
        let mut search = ShrinkSearch::new(&self.goal, &mut self.state, count);
        reduce(&mut search);
        search.finish()
    }

    /// Records the failed checks of a run.
    pub fn record(&mut self, id: RunId, failures: impl IntoIterator<Item = CheckFailure>) {
        let goal = &self.goal.failure.signature;
        let matching = failures.into_iter().filter(|one| one.signature.check == goal.check);
        self.state.record(id, matching.min_by_key(|one| !one.signature.preserves(goal)));
    }

    /// Returns the result as of the last call of [`Self::next_runs`].
    pub fn best(&self) -> ShrunkScenario {
        self.state.best()
    }
}

/// Applies all reductions until none has an effect. Those that make runs cheaper come first.
fn reduce(search: &mut ShrinkSearch<'_>) {
    search.find_cause();
    truncate::reduce(search);
    structure::remove_checks(search);
    structure::disable_preemptions(search);
    loop {
        let before = search.size();
        structure::reduce_schedule(search);
        truncate::reduce(search);
        // A run lasts until the top-level workload exits, even if the phases are shorter.
        let has_workload = search.best.exec_commands().any(|exec| exec.is_top_level_workload());
        if !has_workload {
            numbers::reduce_duration(search);
        }
        structure::reduce_system(search);
        failpoint::reduce(search);
        if has_workload {
            numbers::reduce_duration(search);
        }
        numbers::reduce(search);
        if search.is_ended() || search.size() == before {
            break;
        }
    }
}

/// Parses one step of a scenario file.
#[cfg(test)]
fn read_step(step: &str) -> squall_scenario::file::ScenarioStep {
    let head = "scenario: x\nsystem: {compose: c.yml}\n";
    let text = format!("{head}phases: [{{phase: a, for: 9s, steps: [{step}]}}]");
    Scenario::read("x.yaml".into(), &text).unwrap().phases[0].steps[0].clone()
}
