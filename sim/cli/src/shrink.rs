//! `squall shrink`: reduces a failing run to a minimal scenario that fails in the same way, and
//! saves it as a replayable file.

use std::io::Write;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde::{Deserialize, Serialize};
use squall_container::ProjectBoundary;
use squall_explore::isolated::{self, ChildLimits};
use squall_explore::shrink::{
    CheckFailure, ShrinkGoal, ShrinkStatistics, ShrunkScenario, shrink as search,
};
use squall_explore::{FailedCheck, SystemLayout};
use squall_record::Verdict;
use squall_runner::RunError;
use squall_scenario::file::Located;
use squall_scenario::file::write::write;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};

use crate::args::ShrinkArgs;
use crate::exit::{CommandExit, CommandResult, print_error, print_stderr, reject_input};
use crate::options::RunSelection;
use crate::{explore, files};

/// Number of runs between progress messages.
const PROGRESS_INTERVAL: u64 = 25;

/// The parts of a run's result that shrinking needs.
#[derive(Serialize, Deserialize)]
struct CandidateResult {
    verdict: Verdict,
    failures: Vec<CheckFailure>,
    /// The trace hash, or empty after a simulator error.
    trace_hash: String,
}

/// Runs `squall shrink`.
pub(crate) fn shrink(args: &ShrinkArgs, programs: &ProgramRegistry) -> CommandResult {
    let path = args.output.clone().unwrap_or_else(|| default_output(args));
    files::check(&path, files::SHRUNK)?;
    let (plan, seed) = explore::open(&args.file, &args.selection, programs)?;
    let first = run_isolated(&plan, seed);
    let Some((CheckFailure { check: breach, signature }, others)) = first.failures.split_first()
    else {
        let verdict = first.verdict.as_str();
        print_stderr(format_args!("{verdict} at seed {seed}: nothing to shrink"));
        return Ok(first.verdict.into());
    };
    print_stderr(format_args!("fails at seed {seed}: {breach}"));
    if !others.is_empty() {
        let others: Vec<String> = others.iter().map(|other| other.check.to_string()).collect();
        print_stderr(format_args!("fails as well: {}", others.join(", ")));
    }
    let facts = SystemLayout::from_plan(&plan);
    let goal = ShrinkGoal {
        failed_check: breach,
        signature: signature.as_ref(),
        layout: &facts,
        runs_max: args.max_runs,
    };
    let began = Instant::now();
    // Clear the expected failures, which would stop the search from removing the checks that they
    // name.
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.expected_failures.clear();
    scenario.allow_failure = None;
    scenario.seed = Some(seed);
    let resolved = |plan: &ScenarioPlan| run_isolated(plan, plan.scenario.seed.unwrap_or(seed));
    let shrunk = search(
        &scenario,
        &goal,
        &mut |candidate| {
            // A candidate that cannot be planned counts as not failing.
            let plan = explore::plan_scenario(candidate.clone(), &args.file, programs);
            plan.map_or(Vec::new(), |plan| resolved(&plan).failures)
        },
        &mut |statistics| {
            if statistics.runs.is_multiple_of(PROGRESS_INTERVAL) {
                print_stderr(format_args!("  {}", progress_message(statistics)));
            }
            if began.elapsed() > args.max_time {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        },
    );
    // Guests can see the new file in their directory, so it must exist before the reference run is
    // planned.
    files::write(&path, |out| writeln!(out, "{}", files::SHRUNK.0))?;
    let smallest = explore::plan_scenario(shrunk.scenario.clone(), &args.file, programs)
        .map_err(reject_input)?;
    finish(args, &shrunk, breach, seed, &resolved(&smallest), programs)
}

fn progress_message(statistics: &ShrinkStatistics) -> String {
    format!("after {} runs: {}", statistics.runs, statistics.size)
}

/// Writes the shrunk scenario and verifies that it replays to the same trace.
fn finish(
    args: &ShrinkArgs,
    shrunk: &ShrunkScenario,
    breach: &FailedCheck,
    seed: u64,
    smallest: &CandidateResult,
    programs: &ProgramRegistry,
) -> CommandResult {
    let statistics = &shrunk.statistics;
    let trace_hash = &smallest.trace_hash;
    print_stderr(progress_message(statistics));
    if !statistics.is_finished {
        print_stderr(
            "stopped at the limit; increase `--max-runs` or `--max-time` to shrink further",
        );
    }
    let path = args.output.clone().unwrap_or_else(|| default_output(args));
    let shown = path.display();
    let mut scenario = shrunk.scenario.clone();
    let variant = args.selection.variant.as_deref();
    scenario.description =
        Some(format!("Shrunk from {} at seed {seed}: {breach} fails.", scenario.name));
    scenario.name = explore::file_stem(&scenario.name, variant) + "-shrunk";
    scenario.verdict = Verdict::Failed;
    // A simulator error is not a check, so it cannot be listed as an expected failure.
    let checked = smallest.failures.iter().filter(|_| !trace_hash.is_empty());
    let fails = checked.map(|failure| Located { line: 0, value: failure.check.to_string() });
    scenario.expected_failures = fails.collect();
    let system = &mut scenario.system;
    for named in system.manifests.paths_mut().into_iter().chain(&mut system.images) {
        named.value = rebase_path(&named.value, &args.file, &path);
    }
    let mut replay = explore::command("run", &path, &RunSelection::default());
    // An output file outside the project needs permission to use the project's files.
    let mut programs = programs.clone();
    let project = ProjectBoundary::new(args.file.parent().unwrap_or(Path::new("")), &[]);
    if programs.permissions.source_for_file(&path).check(&args.file).is_err() {
        replay +=
            &format!(" --allow-path {}", explore::quote(project.root().display().to_string()));
        programs.permissions.paths.push(project.root().to_owned());
    }
    let comment = format!(
        "Written by: {}\nFailed check: {breach}\nBefore: {}\nAfter {} runs: {}\n\
         Replay: {replay}\nTrace when this was written: {trace_hash}",
        explore::command("shrink", &args.file, &args.selection.with_seed(seed)),
        statistics.size_before,
        statistics.runs,
        statistics.size,
    );
    let text = write(&scenario, &comment);
    files::write(&path, |out| out.write_all(text.as_bytes()))?;
    let (written, _) = explore::open(&path, &RunSelection::default(), &programs)?;
    let again = run_isolated(&written, scenario.seed.unwrap_or(seed));
    if again.trace_hash != *trace_hash || again.failures.iter().all(|one| one.check != *breach) {
        print_stderr(format_args!(
            "error: {shown} does not replay: its trace is {}, and was {trace_hash}",
            again.trace_hash
        ));
        return Err(CommandExit::SimulatorError);
    }
    let replay = squall_report::replay::checked(replay, Some(trace_hash));
    print_stderr(format_args!(
        "{shown}: fails in the same way, replayed to the same trace {trace_hash}\n  replay: {replay}"
    ));
    Ok(CommandExit::Failed)
}

/// Runs a plan in a child process. A hang or crash counts as a failure, so it can be shrunk too.
fn run_isolated(plan: &ScenarioPlan, seed: u64) -> CandidateResult {
    let ended = isolated::run(&ChildLimits::default(), || match explore::simulate(plan, seed) {
        Ok(record) => CandidateResult {
            verdict: record.summary.verdict,
            failures: CheckFailure::from_summary(&record.summary),
            trace_hash: record.summary.trace_hash,
        },
        Err(RunError::Simulator { what, .. }) => CandidateResult::simulator_error(what),
        Err(error) => CandidateResult::not_run(&error),
    });
    match ended.map(isolated::ChildOutcome::value) {
        Ok(Ok(ended)) => ended,
        Ok(Err((what, output))) => {
            if !output.is_empty() {
                print_stderr(plan.secrets.masked(output.trim_end()));
            }
            CandidateResult::simulator_error(what)
        }
        Err(error) => CandidateResult::not_run(&error),
    }
}

impl CandidateResult {
    fn simulator_error(what: String) -> Self {
        Self {
            verdict: Verdict::Failed,
            failures: vec![CheckFailure::from(FailedCheck {
                what: format!("simulator error: {what}"),
                phase: None,
            })],
            trace_hash: String::new(),
        }
    }

    /// Prints an error that prevented the run, and returns an inconclusive result.
    fn not_run(error: &dyn std::error::Error) -> Self {
        print_error(error);
        Self { verdict: Verdict::Inconclusive, failures: Vec::new(), trace_hash: String::new() }
    }
}

/// Returns the default output path: `a/b-shrunk.yaml` for `a/b.yaml`, or `a/b-c-shrunk.yaml` for
/// its variant `c`.
fn default_output(args: &ShrinkArgs) -> PathBuf {
    let stem = args.file.file_stem().unwrap_or_default().to_string_lossy();
    let variant = args.selection.variant.iter().map(|name| format!("-{name}"));
    let variant: String = variant.collect();
    let name = format!("{stem}{variant}-shrunk.yaml");
    args.file.with_file_name(name)
}

/// Rewrites a path from the original scenario so that it resolves from the output file.
pub(crate) fn rebase_path(named: &str, from: &Path, to: &Path) -> String {
    let directory = |file: &Path| file.parent().unwrap_or(Path::new("")).to_owned();
    if directory(from) == directory(to) {
        return named.to_owned();
    }
    let path = directory(from).join(named);
    let path = std::path::absolute(&path).unwrap_or(path);
    path.display().to_string()
}
