//! Accepts or rejects candidates, and selects the runs that this requires.
//!
//! The reductions are sequential code that cannot be suspended. They are therefore executed from
//! the start whenever a result arrives. Final decisions are replayed from a log, which is cheap.
//! Decisions after the first run without a result are speculative and are not logged.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::rc::Rc;
use std::time::Duration;

use squall_scenario::Scenario;
use squall_scenario::file::write::write;
use squall_scenario::file::{ExecStep, StepAction};

use super::{
    CheckFailure, RunId, RunRequest, ScenarioSize, ShrinkGoal, ShrinkStatistics, ShrunkScenario,
    ViolationTimes, structure, timing,
};

/// The search ends after this many consecutive runs without a smaller scenario.
const STALL_RUNS: usize = 40;

/// The data that persists between executions of the reductions.
#[derive(Debug)]
pub(super) struct SearchState {
    original: Candidate,
    /// Time between the last step of earlier phases and the phase whose expectation fails, in the
    /// original scenario. Shrinking must not reduce it.
    time_to_recover: Option<Duration>,
    /// Keyed by serialized scenario.
    ids: BTreeMap<String, RunId>,
    /// The failure of the goal's check in each completed run.
    results: BTreeMap<RunId, Option<CheckFailure>>,
    /// The runs that the sequential search has used, including the original one.
    used: BTreeSet<RunId>,
    /// The final result of each call of [`ShrinkSearch::try_change`].
    decisions: Vec<Option<Candidate>>,
    /// The candidate of each call after those, or `None` if it is rejected without a run. Valid until
    /// a run fails, because only that changes the sequence of calls.
    candidates: BTreeMap<usize, Option<Candidate>>,
    /// The final result of [`ShrinkSearch::find_cause`].
    cause: Option<Option<FailureCause>>,
    /// The length of `used` when the last candidate was accepted.
    progress_runs: usize,
    is_finished: bool,
}

#[derive(Clone, Debug)]
struct Candidate {
    scenario: Rc<Scenario>,
    size: ScenarioSize,
    run: RunId,
}

impl SearchState {
    pub(super) fn new(scenario: &Scenario, goal: &ShrinkGoal<'_>) -> Self {
        let run = RunId::ORIGINAL;
        let size = ScenarioSize::new(scenario, goal.layout);
        Self {
            original: Candidate { scenario: Rc::new(scenario.clone()), size, run },
            time_to_recover: timing::time_to_recover(scenario, &goal.failure.signature.check),
            ids: [(write(scenario, ""), run)].into(),
            results: [(run, Some(goal.failure.clone()))].into(),
            used: [run].into(),
            decisions: Vec::new(),
            candidates: BTreeMap::new(),
            cause: None,
            progress_runs: 1,
            is_finished: false,
        }
    }

    pub(super) fn record(&mut self, id: RunId, failure: Option<CheckFailure>) {
        if failure.is_some() {
            self.candidates.clear();
        }
        self.results.entry(id).or_insert(failure);
    }

    pub(super) fn best(&self) -> ShrunkScenario {
        let best = self.decisions.iter().flatten().last().unwrap_or(&self.original);
        let statistics = ShrinkStatistics {
            runs: self.used.len() as u64 - 1,
            size_before: self.original.size,
            size: best.size,
            is_finished: self.is_finished,
            is_stalled: self.used.len() - self.progress_runs >= STALL_RUNS,
        };
        ShrunkScenario { scenario: Scenario::clone(&best.scenario), run: best.run, statistics }
    }

    fn id(&mut self, text: String) -> RunId {
        let next = RunId(self.ids.len());
        *self.ids.entry(text).or_insert(next)
    }
}

/// The steps without which a scenario does not fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureCause {
    /// All steps other than commands.
    Faults,
    /// All steps.
    Steps,
}

impl FailureCause {
    pub(super) fn remove_from(self, scenario: &mut Scenario) {
        for phase in &mut scenario.phases {
            phase.steps.retain(|step| !self.includes(&step.action));
        }
    }

    fn is_in(self, scenario: &Scenario) -> bool {
        scenario.steps().any(|step| self.includes(&step.action))
    }

    fn includes(self, action: &StepAction) -> bool {
        self == Self::Steps || action.is_fault() || !matches!(action, StepAction::Exec(_))
    }
}

/// One execution of the reductions.
pub(super) struct ShrinkSearch<'a> {
    pub(super) goal: &'a ShrinkGoal<'a>,
    /// The smallest failing scenario so far.
    pub(super) best: Rc<Scenario>,
    /// `None` if the original scenario fails without any steps.
    cause: Option<FailureCause>,
    size: ScenarioSize,
    run: RunId,
    state: &'a mut SearchState,
    /// Number of calls of [`Self::try_change`].
    calls: usize,
    /// The runs without a result, which are assumed to pass.
    requests: Vec<RunRequest>,
    requests_max: usize,
    /// The runs that only speculative decisions have used.
    speculative: BTreeSet<RunId>,
    /// Whether the run limit or `requests_max` was reached.
    is_ended: bool,
}

impl<'a> ShrinkSearch<'a> {
    pub(super) fn new(
        goal: &'a ShrinkGoal<'a>,
        state: &'a mut SearchState,
        requests_max: NonZeroUsize,
    ) -> Self {
        let Candidate { scenario: best, size, run } = state.original.clone();
        Self {
            goal,
            best,
            cause: None,
            size,
            run,
            state,
            calls: 0,
            requests: Vec::new(),
            requests_max: requests_max.get(),
            speculative: BTreeSet::new(),
            is_ended: false,
        }
    }

    /// Returns the runs whose results the search needs next.
    pub(super) fn finish(self) -> Vec<RunRequest> {
        self.state.is_finished = self.is_final();
        self.requests
    }

    pub(super) fn size(&self) -> ScenarioSize {
        self.size
    }

    pub(super) fn is_ended(&self) -> bool {
        self.is_ended
    }

    /// Returns when the violation occurred in the smallest failing scenario, if that is known.
    pub(super) fn violation(&self) -> Option<ViolationTimes> {
        self.state.results.get(&self.run)?.as_ref()?.times
    }

    /// Sets [`Self::cause`] by running the scenario without faults, and then without any steps.
    pub(super) fn find_cause(&mut self) {
        let best = self.best.clone();
        let mut causes = [FailureCause::Faults, FailureCause::Steps].into_iter();
        self.cause = self.state.cause.unwrap_or_else(|| {
            causes.find(|cause| cause.is_in(&best) && !self.fails_without(*cause, &best))
        });
        if self.is_final() {
            self.state.cause = Some(self.cause);
        }
    }

    /// Applies `change` to the smallest failing scenario so far, and accepts the result if it is
    /// smaller and still fails.
    pub(super) fn try_change(&mut self, change: impl FnOnce(&mut Scenario)) -> bool {
        let decision = match self.state.decisions.get(self.calls) {
            Some(decision) => decision.clone(),
            None if self.is_ended => None,
            None => {
                let cached = self.state.candidates.remove(&self.calls);
                let candidate = cached.unwrap_or_else(|| self.candidate(change));
                let decision = candidate.clone().filter(|it| self.fails(it));
                if self.is_final() {
                    self.state.decisions.push(decision.clone());
                    if decision.is_some() {
                        self.state.progress_runs = self.state.used.len();
                    }
                } else {
                    self.state.candidates.insert(self.calls, candidate);
                }
                decision
            }
        };
        self.calls += 1;
        let Some(Candidate { scenario, size, run }) = decision else {
            return false;
        };
        (self.best, self.size, self.run) = (scenario, size, run);
        true
    }

    /// Repeatedly replaces a value with the first simpler one for which the scenario still fails,
    /// until there is none.
    pub(super) fn simplify<T>(
        &mut self,
        simpler: impl Fn(&Scenario) -> Vec<T>,
        set: impl Fn(&mut Scenario, T),
    ) {
        let keeps_one = |search: &mut Self| {
            let mut forms = simpler(&search.best).into_iter();
            forms.any(|form| search.try_change(|scenario| set(scenario, form)))
        };
        while keeps_one(self) {}
    }

    fn is_harsher(&self, candidate: &Scenario) -> bool {
        let left = timing::time_to_recover(candidate, &self.goal.failure.signature.check);
        timing::max_concurrent(candidate) > timing::max_concurrent(&self.best)
            || left.zip(self.state.time_to_recover).is_some_and(|(left, original)| left < original)
    }

    /// Returns true if the candidate lacks a command on which the failing property may depend: an
    /// earlier workload, or any earlier command other than a driver if neither a control run nor
    /// the output can show that it is not needed.
    fn lacks_setup(&self, candidate: &Scenario) -> bool {
        if !self.goal.failure.is_property {
            return false;
        }
        let has_message = self.goal.failure.signature.pattern.contains(char::is_alphabetic);
        let is_unverifiable = !has_message && !self.is_caused_by_faults();
        let workloads = self.best.phases.iter().filter_map(|phase| phase.length.workload());
        let is_setup = |exec: &&ExecStep| {
            exec.is_top_level_workload()
                || workloads.clone().any(|workload| workload == *exec)
                || (is_unverifiable && exec.driver.is_none())
        };
        let name = Some(&self.goal.failure.signature.check.what);
        let all: Vec<&ExecStep> = self.best.exec_commands().collect();
        let failing = all.iter().rposition(|exec| exec.property_name().as_ref() == name);
        let mut setup = all[..failing.unwrap_or(all.len())].iter().copied().filter(is_setup);
        setup.any(|exec| {
            let mut kept = candidate.exec_commands();
            !kept.any(|it| it.target.value == exec.target.value && it.command == exec.command)
        })
    }

    pub(super) fn is_caused_by_faults(&self) -> bool {
        self.cause == Some(FailureCause::Faults)
    }

    /// Returns true if no decision so far depends on a missing result.
    fn is_final(&self) -> bool {
        self.requests.is_empty() && !self.is_ended
    }

    /// Returns the changed scenario, unless it can be rejected without a run.
    fn candidate(&mut self, change: impl FnOnce(&mut Scenario)) -> Option<Candidate> {
        let mut candidate = Scenario::clone(&self.best);
        change(&mut candidate);
        // A candidate without the cause is its own control run, so no result could be accepted.
        if candidate == *self.best
            || self.cause.is_some_and(|cause| !cause.is_in(&candidate))
            || self.is_harsher(&candidate)
            || self.lacks_setup(&candidate)
        {
            return None;
        }
        let size = ScenarioSize::new(&candidate, self.goal.layout);
        // Without the step that ends a burst, a scenario is smaller, but it is slower and may overload the system.
        if size >= self.size || size.requests > self.size.requests.saturating_mul(2) {
            return None;
        }
        let text = write(&candidate, "");
        let invariants = squall_check::InvariantRegistry::with_types_of(&candidate.invariants);
        let scenario = Scenario::read_as(candidate.file.clone(), &text, None, &invariants).ok()?;
        Some(Candidate { scenario: Rc::new(scenario), size, run: self.state.id(text) })
    }

    /// Returns true if the candidate has the original's failure and its control run does not.
    fn fails(&mut self, Candidate { scenario, run, .. }: &Candidate) -> bool {
        self.failure(*run, scenario)
            .is_some_and(|it| it.signature.preserves(&self.goal.failure.signature))
            && !self.cause.is_some_and(|cause| self.fails_without(cause, scenario))
            && !self.is_ended
    }

    fn fails_without(&mut self, cause: FailureCause, scenario: &Scenario) -> bool {
        let mut control = scenario.clone();
        cause.remove_from(&mut control);
        // Candidates that differ only in other checks share a control run.
        structure::remove_other_checks(&mut control, &self.goal.failure.signature.check);
        let id = self.state.id(write(&control, ""));
        self.failure(id, &Rc::new(control)).is_some()
    }

    /// Returns a run's failure of the goal's check. If the run has no result yet, requests it and
    /// returns `None`.
    fn failure(&mut self, id: RunId, scenario: &Rc<Scenario>) -> Option<CheckFailure> {
        let result = self.state.results.get(&id).cloned();
        if self.state.used.contains(&id) || self.speculative.contains(&id) {
            return result?;
        }
        let runs = self.state.used.len() - 1 + self.speculative.len();
        self.is_ended |=
            runs as u64 >= self.goal.runs_max || runs + 1 - self.state.progress_runs >= STALL_RUNS;
        if self.is_ended {
            return None;
        }
        if result.is_none() {
            self.requests.push(RunRequest { id, scenario: scenario.clone() });
            self.is_ended = self.requests.len() == self.requests_max;
        }
        if self.is_final() { &mut self.state.used } else { &mut self.speculative }.insert(id);
        result?
    }
}
