//! `squall why --causality`: finds when a failure became inevitable.

use std::io::{self, Write};
use std::time::Duration;

use squall_explore::causality::{RUNS_MAX, analyze};
use squall_explore::isolated::ChildLimits;
use squall_record::causality::{Causality, Conclusion};
use squall_record::{Branch, Signature};
use squall_report::text::wrap;
use squall_sweep::causality::{OriginalRun, branch_fails};

use super::WhyArgs;
use crate::context::Context;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, inconclusive, simulator_error,
};
use crate::options::Format;
use crate::output::{print_json, width};
use crate::parallel::{self, run_all, run_batch};
use crate::replay::check_recorded;
use crate::sweep::progress::SweepProgress;
use crate::text_stdout::TextStdout;

/// These are high because the original run is known to end.
const LIMITS: ChildLimits =
    ChildLimits { real_time: Duration::from_secs(1_200), memory_bytes: 8 << 30 };

pub(super) fn run(args: &WhyArgs, context: &Context) -> CommandResult {
    if args.run.selection.branch.is_some() {
        return Err(bad_input(
            "a branch cannot be reseeded again; analyze its seed without `--branch`",
        ));
    }
    let (testbed, run) = context.plan(&args.run)?;
    let jobs = parallel::jobs(args.jobs);
    let original = run_all(&[&run], jobs, LIMITS, |run| OriginalRun::simulate(run), |_| false)?
        .remove(0)
        .value()
        .unwrap_or_else(|(what, _)| Err(format!("the run has no result: {what}")));
    let OriginalRun { summary, events } = original.map_err(simulator_error)?;
    check_recorded(&args.run, &run, &context.invocation, &summary)?;
    let Some(failure) = args.failure.select(&Signature::all(&summary))? else {
        let verdict = summary.verdict.as_str();
        return Err(inconclusive(format_args!(
            "{verdict} at seed {}: there is no failure to analyze",
            run.seed
        )));
    };
    let end_ms = u32::try_from(summary.virtual_ms).unwrap_or(u32::MAX);
    let mut progress = SweepProgress::new(RUNS_MAX - 1, None);
    let result = analyze(failure.clone(), events, end_ms, |branches: &[Branch]| {
        let fails = |branch: &Branch| branch_fails(&testbed, run.seed, *branch, &failure);
        let outcomes = run_batch(&mut progress, branches, jobs, LIMITS, fails, |_| false);
        outcomes.map(|all| all.into_iter().map(|outcome| outcome.value().ok().flatten()).collect())
    })?;
    progress.clear();
    let mut replay = args.run.replay(&context.invocation, Some(run.seed));
    replay.selection.branch = result.last_without_failure;
    check_stdout(print(
        args.format,
        &result,
        replay.selection.branch.map(|_| replay.command("run")),
    ))?;
    Ok(match result.conclusion {
        Conclusion::Window { .. } | Conclusion::AlwaysFails => CommandExit::Passed,
        Conclusion::NoWindow => CommandExit::Inconclusive,
    })
}

/// Prints the result. `command` runs the latest branch that does not have the failure.
fn print(format: Format, result: &Causality, command: Option<String>) -> io::Result<()> {
    if format == Format::Json {
        return print_json(result);
    }
    let mut out = TextStdout::default();
    for line in squall_report::causality::text(result).lines() {
        writeln!(out, "{}", wrap(line, width(io::stdout())))?;
    }
    if let Some(command) = command {
        writeln!(out, "\nwithout the failure: {command}")?;
    }
    out.flush()
}
