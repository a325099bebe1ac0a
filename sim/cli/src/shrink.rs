//! `squall shrink`: reduces a failing run to a minimal scenario that fails in the same way, and
//! saves it as a replayable file.
//!
//! | module | contents |
//! |---|---|
//! | `output` | the output file |

mod output;

use std::collections::BTreeMap;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use squall_explore::SystemLayout;
use squall_explore::shrink::{
    CheckFailure, RunId, ShrinkGoal, ShrinkStatistics, Shrinker, ShrunkScenario,
};
use squall_scenario::Scenario;
use squall_sweep::shrink::{OtherSeeds, RunResult, ShrinkPool, Stop};
use squall_testbed::Testbed;

use crate::args::{ShrinkArgs, reject_branch};
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, print_stderr, simulator_error};
use crate::interrupt::InterruptSignal;
use crate::parallel;
use output::ShrunkFile;

/// The error that [`shrink`] returns after a termination signal.
pub(crate) const INTERRUPTED: CommandExit = CommandExit::Inconclusive;

/// Minimum number of runs between progress messages, unless the scenario has become smaller.
const PROGRESS_INTERVAL: u64 = 25;

/// The time reserved for the final replay is its expected duration times this factor, plus
/// [`REPLAY_MARGIN`].
const REPLAY_FACTOR: f64 = 1.25;
const REPLAY_MARGIN: Duration = Duration::from_millis(200);

/// Runs `squall shrink`.
pub(crate) fn shrink(args: &ShrinkArgs, context: &Context) -> CommandResult {
    reject_branch(&args.run.selection)?;
    let deadline = Instant::now().checked_add(args.max_time);
    let file = ShrunkFile::new(args, context)?;
    let (testbed, run) = context.plan(&args.run)?;
    let (plan, seed) = (&run.plan, run.seed);
    // Clear the expected failures, which would stop the search from removing the checks that they
    // name.
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.expected_failures.clear();
    (scenario.allow_failure, scenario.finding) = (None, None);
    // Use the file's value, not that of `--explore`, so that the result needs effective faults to pass.
    scenario.allow_ineffective_faults = testbed.base().scenario.allow_ineffective_faults;
    scenario.seed = Some(seed);
    file.check_paths(&scenario)?;
    let interrupt = InterruptSignal::new().map_err(simulator_error)?;
    let mut pool =
        ShrinkPool::new(args.run_timeout, deadline, interrupt.as_fd(), plan.secrets.clone());
    let first =
        pool.run_one(|| RunResult::simulate(&run)).map_err(simulator_error)?.map_err(|stop| {
            print_stderr(format_args!("{stop} before the first run ended: nothing was shrunk"));
            CommandExit::Inconclusive
        })?;
    print_problem(&first);
    let signatures = Vec::from_iter(first.failures.iter().map(|one| one.signature.clone()));
    let selected = args.failure.select(&signatures)?.and_then(|signature| {
        let own = first.failures.iter().find(|one| one.signature.matches(&signature))?;
        Some(CheckFailure { signature, ..own.clone() })
    });
    let Some(failure) = &selected else {
        let verdict = first.verdict.as_str();
        print_stderr(format_args!("{verdict} at seed {seed}: nothing to shrink"));
        return Ok(first.verdict.into());
    };
    print_stderr(format_args!("fails at seed {seed}: {}", failure.signature));
    let others = signatures.iter().filter(|other| !other.matches(&failure.signature));
    let others = Vec::from_iter(others.map(ToString::to_string));
    if !others.is_empty() {
        print_stderr(format_args!("fails as well: {}", others.join(", ")));
    }
    let layout = SystemLayout::from_plan(plan);
    let goal = ShrinkGoal { failure, layout: &layout, runs_max: args.max_runs };
    let mut shrinker = Shrinker::new(&scenario, goal);
    let save = |shrunk: &ShrunkScenario, result: &RunResult| {
        file.write(shrunk, &failure.signature, seed, result, None)
    };
    // Guests can see the file in their directory, so it must exist during all further runs.
    save(&shrinker.best(), &first)?;
    pool.add_result(&scenario, &first);
    let mut results = BTreeMap::from([(RunId::ORIGINAL, first.clone())]);
    let stop = search(args, &testbed, &mut shrinker, &mut pool, &mut results)?;
    let shrunk = shrinker.best();
    let result = &results[&shrunk.run];
    save(&shrunk, result)?;
    print_stderr(progress_message(&shrunk.statistics));
    if stop == Some(Stop::Interrupt) {
        return file.report_unverified(Stop::Interrupt, result);
    }
    if !shrunk.statistics.is_finished {
        let option = if stop.is_some() { "--max-time" } else { "--max-runs" };
        print_stderr(format_args!("stopped at the limit; increase `{option}` to shrink further"));
    }
    // The original run preceded the file, which can change its trace.
    let mut may_differ = result.trace_hash == first.trace_hash;
    let mut expected = result.clone();
    loop {
        let replayed = match pool.run_one(|| file.replay()).map_err(simulator_error)? {
            Ok(replayed) => replayed,
            Err(stop) => return file.report_unverified(stop, &expected),
        };
        let fails = replayed.failures.iter().any(|one| one.signature.matches(&failure.signature));
        if fails && replayed.trace_hash == expected.trace_hash {
            // The sweep measures the rate of a finding.
            let runs_max = if args.finding.is_some() { 0 } else { args.max_runs };
            let runs = runs_max.saturating_sub(shrunk.statistics.runs);
            let mut rate = OtherSeeds::new(&shrunk.scenario, &scenario, &failure.signature);
            let stop = rate.measure(&mut pool, &testbed, runs).map_err(simulator_error)?;
            if let Some(rate) = rate.describe() {
                print_stderr(format_args!("failure rate: {rate}"));
                file.write(&shrunk, &failure.signature, seed, &replayed, Some(&rate))?;
            }
            let exit = file.report_verified(&replayed);
            return if stop == Some(Stop::Interrupt) { Err(INTERRUPTED) } else { exit };
        } else if !fails || !std::mem::take(&mut may_differ) {
            return file.report_different(&expected, &replayed);
        }
        save(&shrunk, &replayed)?;
        expected = replayed;
    }
}

/// Runs candidates until the search ends, and adds their results to `results`. Returns the reason
/// if it was stopped. Leaves enough time to replay the smallest scenario.
fn search(
    args: &ShrinkArgs,
    testbed: &Testbed,
    shrinker: &mut Shrinker<'_>,
    pool: &mut ShrinkPool<'_>,
    results: &mut BTreeMap<RunId, RunResult>,
) -> Result<Option<Stop>, CommandExit> {
    let jobs = parallel::jobs(args.jobs);
    let mut printed = shrinker.best().statistics;
    loop {
        let requests = shrinker.next_runs(jobs);
        // This also cancels the obsolete runs.
        pool.set_runs(&requests, |candidate| {
            // A candidate that cannot be planned counts as not failing.
            let run = testbed.plan_scenario(candidate.clone());
            run.map_or_else(RunResult::not_run, |run| RunResult::simulate(&run))
        })
        .map_err(simulator_error)?;
        if requests.is_empty() {
            return Ok(None);
        }
        let ShrunkScenario { run, statistics, .. } = shrinker.best();
        if statistics.size.to_string() != printed.size.to_string()
            || statistics.runs >= printed.runs + PROGRESS_INTERVAL
        {
            print_stderr(format_args!("  {}", progress_message(&statistics)));
            printed = statistics;
        }
        match pool
            .wait(results[&run].elapsed.mul_f64(REPLAY_FACTOR) + REPLAY_MARGIN)
            .map_err(simulator_error)?
        {
            Ok((id, result)) => {
                shrinker.record(id, result.failures.iter().cloned());
                if !result.output.is_empty() {
                    print_stderr(&result.output);
                }
                results.insert(id, result);
            }
            Err(stop) => return Ok(Some(stop)),
        }
    }
}

/// Prints why a run has no result, if it has none.
fn print_problem(result: &RunResult) {
    if !result.output.is_empty() {
        print_stderr(&result.output);
    }
    if let Some(error) = &result.error {
        print_stderr(format_args!("error: {error}"));
    }
}

fn progress_message(statistics: &ShrinkStatistics) -> String {
    format!("after {} runs: {}", statistics.runs, statistics.size)
}
