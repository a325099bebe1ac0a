//! `squall shrink`: reduces a failing run to a minimal scenario that fails in the same way, and
//! saves it as a replayable file.
//!
//! | module | contents |
//! |---|---|
//! | `output` | the output file |

mod output;

use std::path::Path;

use squall_explore::SystemLayout;
use squall_explore::shrink::{CheckFailure, ShrinkGoal, ShrinkStatistics, Shrinker};
use squall_finding::{Destination, FindingFile};
use squall_record::Verdict;
use squall_record::sweep::DistinctFailure;
use squall_scenario::Scenario;
use squall_scenario::file::FailureSize;
use squall_sweep::finding::Finding;
use squall_sweep::shrink::{RunResult, run_once, search};
use squall_sweep::{Executor, Stop, SweepScenario};
use squall_testbed::PlannedRun;

use crate::args::{FailureArg, ShrinkArgs, reject_branch};
use crate::context::Context;
use crate::exit::{CommandExit, CommandResult, inconclusive, print_stderr, stopped};
use crate::replay::{self, ExpectedRun};

/// Minimum number of runs between progress messages, unless the scenario has become smaller.
const PROGRESS_INTERVAL: u64 = 25;

/// Maximum number of trials with which `squall shrink` measures the failure rate.
const TRIALS_MAX: u64 = 20;

/// The input of shrinking: a failed run, and where the result is saved.
pub(crate) struct Shrink<'a> {
    pub(crate) context: &'a Context,
    pub(crate) source: &'a SweepScenario,
    pub(crate) run: PlannedRun,
    pub(crate) failure: &'a FailureArg,
    /// The result of the run, if it was read from a record.
    pub(crate) expected: Option<&'a ExpectedRun>,
    pub(crate) destination: Destination,
    pub(crate) runs_max: u64,
}

pub(crate) enum Shrunk {
    /// The run has no failure.
    Nothing(Verdict),
    /// The file and the number of runs. A simulator error is not a finding.
    Saved(Option<Box<FindingFile>>, u64),
    /// A concurrent command has saved the failure in this file.
    Duplicate(Box<FindingFile>),
}

/// Runs `squall shrink`.
pub(crate) fn shrink(args: &mut ShrinkArgs, context: &Context) -> CommandResult {
    reject_branch(&args.run.selection)?;
    let path = output::path(args)?;
    let (testbed, run) = context.plan(&mut args.run)?;
    output::check_paths(&run.plan.scenario, &path, context)?;
    if args.run.expected.is_some() {
        replay::compare_fingerprint(&args.run, &run.plan);
    }

    let is_finding = run.plan.scenario.finding.is_some();
    let source = &SweepScenario::new(&args.run.file.path, &args.run.selection, testbed);
    let executor = context.executor()?;
    let shrink = Shrink {
        context,
        source,
        run,
        failure: &args.failure,
        expected: args.run.expected.as_ref(),
        destination: Destination::Replace(path),
        runs_max: args.max_runs,
    };

    match shrink.run(&executor)? {
        Shrunk::Nothing(verdict) => return Ok(verdict.into()),
        // The failure rate of a finding is that in its source.
        Shrunk::Saved(Some(file), runs) if runs < args.max_runs && !is_finding => {
            let finding = Finding::new(*file, source, &[]);
            let mut finding = finding.map_err(context.reject(Path::new(&source.file)))?;
            measure(&mut finding, &executor, TRIALS_MAX.min(args.max_runs - runs), &[])?;
        }
        Shrunk::Saved(..) | Shrunk::Duplicate(_) => {}
    }
    Ok(CommandExit::Failed)
}

/// Measures the failure rate of a finding, and adds it to the file. `failures` are those that the system is
/// known to have.
pub(crate) fn measure(
    finding: &mut Finding,
    executor: &Executor,
    runs_max: u64,
    failures: &[DistinctFailure],
) -> Result<(), CommandExit> {
    print_stderr(format_args!("running trials of {}", finding.file.path.display()));
    let trials = finding.measure(executor, runs_max).map_err(stopped)?;
    let failed = trials.failed;
    let runs = trials.failed + trials.passed;
    if failed == 0 {
        print_stderr(format_args!("failure rate: unknown; {runs} trials with other seeds passed"));
        return Ok(());
    }

    print_stderr(format_args!("failure rate: {failed} of {runs} trials with other seeds"));
    if let Err(error) = finding.save_rate(&trials, failures) {
        print_stderr(format_args!("warning: {error}"));
    }
    Ok(())
}

impl Shrink<'_> {
    /// Shrinks the failure, and writes and replays the result.
    pub(crate) fn run(mut self, executor: &Executor) -> Result<Shrunk, CommandExit> {
        let testbed = &self.source.testbed;
        let seed = self.run.seed;
        let first =
            run_once(executor, testbed, || RunResult::simulate(&self.run)).map_err(|stop| {
                inconclusive(format_args!("{stop} before the first run ended: nothing was shrunk"))
            })?;
        let Some(failure) = &self.select_failure(&first)? else {
            print_stderr(format_args!(
                "{} at seed {seed}: nothing to shrink",
                first.verdict.as_str()
            ));
            return Ok(Shrunk::Nothing(first.verdict));
        };

        // The expected failures would stop the search from removing the checks that they name.
        let mut scenario = Scenario::clone(&self.run.plan.scenario);
        scenario.expected_failures.clear();
        (scenario.allow_failure, scenario.finding) = (None, None);
        scenario.seed = Some(seed);
        let layout = SystemLayout::from_plan(&self.run.plan);
        let goal = ShrinkGoal { failure, layout: &layout, runs_max: self.runs_max };
        let shrinker = Shrinker::new(&scenario, goal);

        // Shrinking minimizes the size, so that of the original run is saved.
        let size = first.sizes.iter().find(|(check, _)| *check == failure.signature.check);
        let goal = (&failure.signature, FailureSize(size.map(|(_, size)| *size)));

        let saved =
            matches!(self.destination, Destination::New(_)).then(|| self.source.source().lock());
        let mut files = saved.iter().flat_map(|it| &it.open);
        if let Some(file) = files.find(|it| it.id.signature.matches(&failure.signature)) {
            return Ok(Shrunk::Duplicate(Box::new(file.clone())));
        }
        // Guests can see the file in their directory, so it must exist during all further runs.
        self.save(&shrinker.best(), goal, &first)?;
        drop(saved);

        let mut printed = shrinker.best().statistics;
        let (shrunk, mut expected, stop) = search(executor, testbed, shrinker, &first, |now| {
            let is_smaller = now.size.to_string() != printed.size.to_string();
            if is_smaller || now.runs >= printed.runs + PROGRESS_INTERVAL {
                print_stderr(format_args!("  {}", progress_message(now)));
                printed = now.clone();
            }
        });
        let mut file = self.save(&shrunk, goal, &expected)?;
        print_statistics(&shrunk.statistics, stop.as_ref());

        // The original run preceded the file, which can change its trace.
        let mut may_differ = expected.trace_hash == first.trace_hash;
        loop {
            let replayed = match run_once(executor, testbed, || file.replay()) {
                Ok(replayed) => replayed,
                Err(stop) => {
                    file.print(&format!("written, but not replayed because {stop}"), &expected);
                    break (stop == Stop::Time).then_some(()).ok_or(CommandExit::Inconclusive)?;
                }
            };

            let trace = &replayed.trace_hash;
            let fails =
                replayed.failures.iter().any(|it| it.signature.preserves(&failure.signature));
            if fails && *trace == expected.trace_hash {
                let status = format!("fails in the same way, replayed to the same trace {trace}");
                break file.print(&status, &replayed);
            } else if !fails || !std::mem::take(&mut may_differ) {
                return Err(file.report_different(&expected, &replayed));
            }
            file = self.save(&shrunk, goal, &replayed)?;
            expected = replayed;
        }

        let finding = FindingFile::new(file.path, file.scenario, testbed.base());
        Ok(Shrunk::Saved(finding.map(Box::new), shrunk.statistics.runs))
    }

    /// Prints the failures of the original run, and returns the selected one.
    fn select_failure(&self, first: &RunResult) -> Result<Option<CheckFailure>, CommandExit> {
        print_problem(first);
        self.expected.iter().for_each(|recorded| recorded.warn_if_different(&first.trace_hash));
        let signatures = Vec::from_iter(first.failures.iter().map(|one| one.signature.clone()));
        let Some(signature) = self.failure.select(&signatures)? else { return Ok(None) };

        print_stderr(format_args!("fails at seed {}: {signature}", self.run.seed));
        let others = signatures.iter().filter(|other| !other.preserves(&signature));
        let others = Vec::from_iter(others.map(ToString::to_string));
        if !others.is_empty() {
            print_stderr(format_args!("fails as well: {}", others.join(", ")));
        }

        let matching = first.failures.iter().find(|one| one.signature.preserves(&signature));
        Ok(matching.map(|one| CheckFailure { signature, ..one.clone() }))
    }
}

/// Prints why a run has no result, if it has none.
fn print_problem(result: &RunResult) {
    result.error.iter().for_each(|error| print_stderr(format_args!("error: {error}")));
}

fn print_statistics(statistics: &ShrinkStatistics, stop: Option<&Stop>) {
    print_stderr(progress_message(statistics));
    let option = match stop {
        _ if statistics.is_finished || statistics.is_stalled => return,
        Some(Stop::Interrupt) => return,
        Some(Stop::Error(error)) => return print_stderr(format_args!("error: {error}")),
        Some(Stop::Time) => "--max-time",
        None => "--max-runs",
    };
    print_stderr(format_args!(
        "stopped at the limit; to shrink further, run `squall shrink` with a higher `{option}`"
    ));
}

fn progress_message(statistics: &ShrinkStatistics) -> String {
    format!("after {} runs: {}", statistics.runs, statistics.size)
}
