//! Executes the runs of a shrinking search. A candidate that would repeat an earlier run gets its
//! result from `cache`.

mod cache;

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use squall_explore::FailedCheck;
use squall_explore::shrink::{
    CheckFailure, RunId, RunRequest, ShrinkStatistics, Shrinker, ShrunkScenario,
};
use squall_finding::measure_size;
use squall_record::{ActivityExcerpt, RunRecord, Verdict, micros};
use squall_runner::RunError;
use squall_scenario::Scenario;
use squall_scenario::units::text::duration;
use squall_testbed::child::ChildOutcome;
use squall_testbed::{PlannedRun, Testbed};

use crate::{Ended, Executor, Stop};
use cache::{RunCache, RunFacts};

/// The time reserved for the replay of the result is its expected duration times this factor, plus
/// [`REPLAY_MARGIN`].
const REPLAY_FACTOR: f64 = 1.25;
const REPLAY_MARGIN: Duration = Duration::from_millis(200);

/// Executes one run in a child process.
pub fn run_once(
    executor: &Executor,
    testbed: &Testbed,
    work: impl Fn() -> RunResult,
) -> Result<RunResult, Stop> {
    let ended = executor.pool(|(): &(), _| work()).first_of(&[()])?;
    Ok(RunResult::of_child(testbed, ended).1)
}

/// Runs a new search, whose original run had the result `first`, and leaves enough time for one more run.
/// Returns the smallest scenario, its result, and the reason if the search was stopped.
pub fn search(
    executor: &Executor,
    testbed: &Testbed,
    mut shrinker: Shrinker<'_>,
    first: &RunResult,
    mut on_progress: impl FnMut(&ShrinkStatistics),
) -> (ShrunkScenario, RunResult, Option<Stop>) {
    let mut results = BTreeMap::from([(RunId::ORIGINAL, first.clone())]);
    let mut cache = RunCache::default();
    cache.insert(&shrinker.best().scenario, first);
    let mut pool = executor.pool(|request: &RunRequest, _| {
        // A candidate that cannot be planned counts as not failing.
        let run = testbed.plan_scenario(Scenario::clone(&request.scenario));
        run.map_or_else(RunResult::not_run, |run| RunResult::simulate(&run))
    });

    loop {
        let requests = shrinker.next_runs(executor.jobs);
        let best = shrinker.best();
        let best_result = results[&best.run].clone();
        if requests.is_empty() {
            return (best, best_result, None);
        }
        on_progress(&best.statistics);

        let reserve = best_result.elapsed.mul_f64(REPLAY_FACTOR) + REPLAY_MARGIN;
        let before = |end: Instant| end.checked_sub(reserve).unwrap_or_else(Instant::now);
        pool.deadline = executor.deadline.map(before);

        // A known result may make the other requests obsolete.
        let known = requests.iter().find_map(|it| Some((it.clone(), cache.get(&it.scenario)?)));
        let execute = || pool.first_of(&requests).map(|it| RunResult::of_child(testbed, it));
        let (request, result) = match known.map_or_else(execute, Ok) {
            Ok(ended) => ended,
            Err(stop) => return (best, best_result, Some(stop)),
        };
        cache.insert(&request.scenario, &result);
        shrinker.record(request.id, result.failures.iter().cloned());
        results.insert(request.id, result);
    }
}

/// The parts of a run's result that shrinking needs.
#[derive(Clone, Serialize, Deserialize)]
pub struct RunResult {
    pub verdict: Verdict,
    pub failures: Vec<CheckFailure>,
    /// The [size](squall_finding::measure_size) of each failed check that has one.
    pub sizes: Vec<(FailedCheck, Duration)>,
    /// What the targets of the faults were doing.
    pub activity: Vec<ActivityExcerpt>,
    /// The holder of each role that a step targets: `leader was n2 at 1.5s`.
    pub holders: Vec<String>,
    /// The trace hash, or empty if the run did not complete.
    pub trace_hash: String,
    /// Real time of the child process.
    pub elapsed: Duration,
    /// The error that prevented the run, or the output of a child process without a result.
    pub error: Option<String>,
    /// `None` if the run did not complete.
    facts: Option<RunFacts>,
}

impl RunResult {
    pub fn simulate(run: &PlannedRun) -> Self {
        match run.simulate() {
            Ok(record) => Self {
                failures: CheckFailure::from_record(&record),
                sizes: (FailedCheck::from_summary(&record.summary).into_iter())
                    .filter_map(|check| Some((check.clone(), measure_size(&record, &check).0?)))
                    .collect(),
                activity: record.activity_excerpts(),
                holders: holders(&run.plan.scenario, &record),
                facts: Some(RunFacts::new(&record)),
                trace_hash: record.summary.trace_hash,
                ..Self::new(record.summary.verdict)
            },
            Err(RunError::Simulator { what, .. }) => Self::simulator_error(&what),
            Err(error) => Self::not_run(error),
        }
    }

    pub fn not_run(error: impl fmt::Display) -> Self {
        Self { error: Some(error.to_string()), ..Self::new(Verdict::Inconclusive) }
    }

    fn of_child<J>(
        testbed: &Testbed,
        Ended { job, outcome, elapsed }: Ended<J, Self>,
    ) -> (J, Self) {
        let result = match outcome {
            ChildOutcome::Value(result) => result,
            ChildOutcome::Failed(why, output) => Self {
                error: Some(testbed.base().secrets.masked(format!("{why}\n{output}").trim_end())),
                ..Self::simulator_error(&why.to_string())
            },
        };
        (job, Self { elapsed, ..result })
    }

    /// A hang or crash counts as a failure, so it can be shrunk too.
    fn simulator_error(what: &str) -> Self {
        let check = FailedCheck { what: format!("simulator error: {what}"), phase: None };
        Self { failures: vec![check.into()], ..Self::new(Verdict::Failed) }
    }

    fn new(verdict: Verdict) -> Self {
        let (failures, sizes, activity, holders, trace_hash, elapsed, error) = Default::default();
        Self {
            verdict,
            failures,
            sizes,
            activity,
            holders,
            trace_hash,
            elapsed,
            error,
            facts: None,
        }
    }
}

fn holders(scenario: &Scenario, record: &RunRecord) -> Vec<String> {
    let mut all = Vec::new();
    for (phase, result) in scenario.phases.iter().zip(&record.summary.phases) {
        for step in phase.steps.iter().filter(|step| step.when.is_none()) {
            let at_us = result.from_ms * 1000 + micros(step.at);
            let mut action = step.action.clone();
            let leaders =
                action.names_mut().into_iter().filter_map(|it| record.leader_at(it, at_us));
            all.extend(
                leaders.map(|it| format!("{} was {} at {}", it.role, it.host, duration(step.at))),
            );
        }
    }
    all.dedup();
    all
}
