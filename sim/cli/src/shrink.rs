//! `squall shrink`: reduces a failing run to a minimal scenario that fails in the same way, and
//! saves it as a replayable file.
//!
//! | module | contents |
//! |---|---|
//! | `output` | the output file |

mod output;

use std::collections::BTreeMap;
use std::os::fd::AsFd;
use std::path::Path;
use std::time::{Duration, Instant};

use squall_explore::SystemLayout;
use squall_explore::isolated::ChildLimits;
use squall_explore::shrink::{
    CheckFailure, RunId, ShrinkGoal, ShrinkStatistics, Shrinker, ShrunkScenario,
};
use squall_record::Verdict;
use squall_record::sweep::DistinctFailure;
use squall_scenario::Scenario;
use squall_sweep::SweepScenario;
use squall_sweep::finding::Finding;
use squall_sweep::shrink::{RunResult, ShrinkPool, Stop};
use squall_testbed::Testbed;
use squall_testbed::fingerprint::Fingerprint;

use crate::args::{ShrinkArgs, reject_branch};
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, inconclusive, print_stderr, simulator_error};
use crate::interrupt::InterruptSignal;
use crate::trials::{self, TrialLimits};
use crate::{parallel, replay};
use output::{FileContents, ShrunkFile};

/// The error that [`minimize`] returns after a termination signal.
pub(crate) const INTERRUPTED: CommandExit = CommandExit::Inconclusive;

/// Minimum number of runs between progress messages, unless the scenario has become smaller.
const PROGRESS_INTERVAL: u64 = 25;

/// The time reserved for the final replay is its expected duration times this factor, plus
/// [`REPLAY_MARGIN`].
const REPLAY_FACTOR: f64 = 1.25;
const REPLAY_MARGIN: Duration = Duration::from_millis(200);

/// Maximum number of trials with which `squall shrink` measures the failure rate.
const TRIALS_MAX: u64 = 20;

/// Runs `squall shrink`.
pub(crate) fn shrink(args: &ShrinkArgs, context: &Context) -> CommandResult {
    let deadline = Instant::now().checked_add(args.max_time);
    let saved = match minimize(args, context)? {
        Ok(saved) => saved,
        Err(verdict) => return Ok(verdict.into()),
    };
    let limits = TrialLimits {
        runs: args.max_runs.saturating_sub(saved.runs).min(TRIALS_MAX),
        deadline: deadline.map(|end| end.checked_sub(saved.run_time).unwrap_or_else(Instant::now)),
        jobs: parallel::jobs(args.jobs),
        child: ChildLimits { real_time: args.run_timeout, ..ChildLimits::default() },
    };
    if limits.runs > 0 && limits.deadline.is_none_or(|end| Instant::now() < end) {
        saved.measure(limits, &[], context)?;
    }
    Ok(CommandExit::Failed)
}

/// A failure that has been shrunk and written to a file.
pub(crate) struct SavedFailure<'a> {
    file: ShrunkFile<'a>,
    contents: FileContents,
    source: SweepScenario,
    /// The number of runs that the search used.
    runs: u64,
    /// The real time to reserve for a run of `source`.
    run_time: Duration,
}

impl SavedFailure<'_> {
    /// Measures the failure rate and adds it to the file. `failures` are those that the system is
    /// known to have. Returns `None` for a simulator error, which is not a finding.
    pub(crate) fn measure(
        mut self,
        limits: TrialLimits,
        failures: &[DistinctFailure],
        context: &Context,
    ) -> Result<Option<Finding>, CommandExit> {
        let finding = Finding::new(self.file.path.clone(), &self.contents.scenario, &self.source);
        let finding = finding.map_err(context.reject(Path::new(&self.source.file)))?;
        let Some(mut finding) = finding else { return Ok(None) };
        let trials = trials::measure(&finding, limits)?;
        let (failed, runs) = (trials.failed, trials.failed + trials.passed);
        if runs == 0 {
            print_stderr("failure rate: unknown; no trial had this failure or passed its check");
        } else {
            print_stderr(format_args!("failure rate: {failed} of {runs} trials with other seeds"));
        }
        finding.set_rate(&trials, failures);
        self.contents.scenario.finding = Some(finding.saved.clone());
        self.file.write(&self.contents)?;
        Ok(Some(finding))
    }
}

/// Shrinks the failure of a run, and writes and replays the result. The inner error is the verdict
/// of a run without a failure.
pub(crate) fn minimize<'a>(
    args: &'a ShrinkArgs,
    context: &Context,
) -> Result<Result<SavedFailure<'a>, Verdict>, CommandExit> {
    reject_branch(&args.run.selection)?;
    let deadline = Instant::now().checked_add(args.max_time);
    let file = ShrunkFile::new(args, context)?;
    let (testbed, run) = context.plan(&args.run)?;
    let (plan, seed) = (&run.plan, run.seed);
    if args.run.expected.is_some() {
        replay::compare_fingerprint(&args.run, plan);
    }
    // Clear the expected failures, which would stop the search from removing the checks that they
    // name.
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.expected_failures.clear();
    (scenario.allow_failure, scenario.finding) = (None, None);
    scenario.seed = Some(seed);
    file.check_paths(&scenario)?;
    let interrupt = InterruptSignal::new().map_err(simulator_error)?;
    let mut pool =
        ShrinkPool::new(args.run_timeout, deadline, interrupt.as_fd(), plan.secrets.clone());
    let first =
        pool.run_one(|| RunResult::simulate(&run)).map_err(simulator_error)?.map_err(|stop| {
            inconclusive(format_args!("{stop} before the first run ended: nothing was shrunk"))
        })?;
    print_problem(&first);
    if let Some(recorded) = &args.run.expected {
        recorded.warn_if_different(&first.trace_hash);
    }
    let signatures = Vec::from_iter(first.failures.iter().map(|one| one.signature.clone()));
    let selected = args.failure.select(&signatures)?.and_then(|signature| {
        let matching = first.failures.iter().find(|one| one.signature.matches(&signature))?;
        Some(CheckFailure { signature, ..matching.clone() })
    });
    let Some(failure) = &selected else {
        let verdict = first.verdict.as_str();
        print_stderr(format_args!("{verdict} at seed {seed}: nothing to shrink"));
        return Ok(Err(first.verdict));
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
    let source = SweepScenario {
        file: args.run.file.path.display().to_string(),
        selection: args.run.selection.clone(),
        testbed,
        fingerprint: Fingerprint::new(),
    };
    let finding = Finding::unmeasured(&source, &failure.signature);
    let save = |shrunk: &ShrunkScenario, result: &RunResult| {
        let contents = file.contents(shrunk, &failure.signature, seed, result, &finding);
        file.write(&contents).map(|()| contents)
    };
    // Guests can see the file in their directory, so it must exist during all further runs.
    save(&shrinker.best(), &first)?;
    pool.add_result(&scenario, &first);
    let mut results = BTreeMap::from([(RunId::ORIGINAL, first.clone())]);
    let stop = search(args, &source.testbed, &mut shrinker, &mut pool, &mut results)?;
    let shrunk = shrinker.best();
    let result = &results[&shrunk.run];
    let mut contents = save(&shrunk, result)?;
    print_stderr(progress_message(&shrunk.statistics));
    if stop == Some(Stop::Interrupt) {
        file.report_unverified(Stop::Interrupt, result)?;
    }
    if !shrunk.statistics.is_finished && !shrunk.statistics.is_stalled {
        let option = if stop.is_some() { "--max-time" } else { "--max-runs" };
        print_stderr(format_args!(
            "stopped at the limit; to shrink further, run `squall shrink` with a higher `{option}`"
        ));
    }
    // The original run preceded the file, which can change its trace.
    let mut may_differ = result.trace_hash == first.trace_hash;
    let mut expected = result.clone();
    loop {
        let replayed = match pool.run_one(|| file.replay()).map_err(simulator_error)? {
            Ok(replayed) => replayed,
            Err(stop) => {
                file.report_unverified(stop, &expected)?;
                break;
            }
        };
        let fails = replayed.failures.iter().any(|one| one.signature.preserves(&failure.signature));
        if fails && replayed.trace_hash == expected.trace_hash {
            file.report_verified(&replayed);
            break;
        } else if !fails || !std::mem::take(&mut may_differ) {
            return Err(file.report_different(&expected, &replayed));
        }
        contents = save(&shrunk, &replayed)?;
        expected = replayed;
    }
    let (runs, run_time) =
        (shrunk.statistics.runs, first.elapsed.mul_f64(REPLAY_FACTOR) + REPLAY_MARGIN);
    Ok(Ok(SavedFailure { file, contents, source, runs, run_time }))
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
