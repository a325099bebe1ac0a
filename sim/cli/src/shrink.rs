//! `squall shrink`: reduces a failing run to a minimal scenario that fails in the same way, and
//! saves it as a replayable file.
//!
//! | module | contents |
//! |---|---|
//! | `output` | the output file |

mod output;

use std::path::Path;

use squall_explore::SystemLayout;
use squall_explore::shrink::{CheckFailure, ShrinkGoal, ShrinkStatistics, ShrunkScenario};
use squall_record::Verdict;
use squall_record::sweep::DistinctFailure;
use squall_scenario::Scenario;
use squall_sweep::finding::Finding;
use squall_sweep::shrink::{RunResult, run_once, search};
use squall_sweep::{Executor, Stop, SweepScenario};
use squall_testbed::fingerprint::Fingerprint;

use crate::args::{ShrinkArgs, reject_branch};
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, inconclusive, print_stderr, stopped};
use crate::replay;
use output::{FileContents, ShrunkFile};

/// The error that [`minimize`] returns after a termination signal.
pub(crate) const INTERRUPTED: CommandExit = CommandExit::Inconclusive;

/// Minimum number of runs between progress messages, unless the scenario has become smaller.
const PROGRESS_INTERVAL: u64 = 25;

/// Maximum number of trials with which `squall shrink` measures the failure rate.
const TRIALS_MAX: u64 = 20;

/// Runs `squall shrink`.
pub(crate) fn shrink(args: &ShrinkArgs, context: &Context) -> CommandResult {
    let executor = context.executor()?;
    let saved = match minimize(args, context, &executor)? {
        Ok(saved) => saved,
        Err(verdict) => return Ok(verdict.into()),
    };
    let runs_max = args.max_runs.saturating_sub(saved.runs).min(TRIALS_MAX);
    if runs_max > 0 {
        saved.measure(&executor, runs_max, &[], context)?;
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
}

impl SavedFailure<'_> {
    /// Measures the failure rate and adds it to the file. `failures` are those that the system is
    /// known to have. Returns `None` for a simulator error, which is not a finding.
    pub(crate) fn measure(
        mut self,
        executor: &Executor,
        runs_max: u64,
        failures: &[DistinctFailure],
        context: &Context,
    ) -> Result<Option<Finding>, CommandExit> {
        let finding = Finding::new(self.file.path.clone(), &self.contents.scenario, &self.source);
        let finding = finding.map_err(context.reject(Path::new(&self.source.file)))?;
        let Some(mut finding) = finding else { return Ok(None) };
        let trials = finding.measure(executor, runs_max).map_err(stopped)?;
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
    executor: &Executor,
) -> Result<Result<SavedFailure<'a>, Verdict>, CommandExit> {
    reject_branch(&args.run.selection)?;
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
    let first = run_once(executor, &testbed, || RunResult::simulate(&run)).map_err(|stop| {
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
    save(&squall_explore::shrink::Shrinker::new(&scenario, goal).best(), &first)?;
    let mut printed: Option<(String, u64)> = None;
    let (shrunk, result, stop) =
        search(executor, &source.testbed, (&scenario, &first), goal, |now| {
            if printed.as_ref().is_none_or(|(size, runs)| {
                *size != now.size.to_string() || now.runs >= runs + PROGRESS_INTERVAL
            }) {
                print_stderr(format_args!("  {}", progress_message(now)));
                printed = Some((now.size.to_string(), now.runs));
            }
        });
    let result = &result;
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
        let replayed = match run_once(executor, &source.testbed, || file.replay()) {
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
    Ok(Ok(SavedFailure { file, contents, source, runs: shrunk.statistics.runs }))
}

/// Prints why a run has no result, if it has none.
fn print_problem(result: &RunResult) {
    if let Some(error) = &result.error {
        print_stderr(format_args!("error: {error}"));
    }
}

fn progress_message(statistics: &ShrinkStatistics) -> String {
    format!("after {} runs: {}", statistics.runs, statistics.size)
}
