//! `squall why --causality`: finds when a failure became inevitable.

use std::io::{self, Write};
use std::sync::Arc;

use squall_explore::causality::analyze;
use squall_inspect::InspectionRequest;
use squall_record::causality::{Causality, Conclusion};
use squall_record::{Branch, Signature};
use squall_report::text::wrap;
use squall_testbed::Testbed;

use super::WhyArgs;
use crate::context::Context;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, inconclusive, simulator_error, stopped,
};
use crate::options::Format;
use crate::output::{print_json, width};
use crate::replay::check_recorded;
use crate::text_stdout::TextStdout;

pub(super) fn run(args: &mut WhyArgs, context: &Context) -> CommandResult {
    if args.run.selection.branch.is_some() {
        return Err(bad_input(
            "a branch cannot be reseeded again; analyze its seed without `--branch`",
        ));
    }
    let (testbed, run) = context.plan(&mut args.run)?;
    let executor = context.executor()?;

    let original = executor.map(&[&run], |run| {
        let inspection = run.inspect(InspectionRequest::default(), Arc::new(()));
        inspection.map(|it| (it.events(), it.record.summary)).map_err(|error| error.to_string())
    });
    let original = original.map_err(stopped)?.remove(0).value().flatten();
    let (events, summary) =
        original.map_err(|why| simulator_error(run.plan.secrets.masked(&why)))?;
    check_recorded(&args.run, &run, &context.invocation, &summary)?;
    let Some(failure) = args.failure.select(&Signature::all(&summary))? else {
        let verdict = summary.verdict.as_str();
        return Err(inconclusive(format_args!(
            "{verdict} at seed {}: there is no failure to analyze",
            run.seed
        )));
    };
    let end_ms = u32::try_from(summary.virtual_ms).unwrap_or(u32::MAX);
    let result = analyze(failure.clone(), events, end_ms, |branches: &[Branch]| {
        let fails = |branch: &Branch| branch_fails(&testbed, run.seed, *branch, &failure);
        let outcomes = executor.map(branches, fails).map_err(stopped);
        outcomes.map(|all| all.into_iter().map(|outcome| outcome.value().ok().flatten()).collect())
    })?;

    let mut replay = args.run.replay(&context.invocation, Some(run.seed));
    run.plan.secrets.mask(&mut replay.selection);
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

/// Simulates a branch of a seed, and returns whether it has `failure`. Returns `None` after a simulator
/// error or unsupported behaviour, because such a run has no signatures even if it fails.
fn branch_fails(testbed: &Testbed, seed: u64, branch: Branch, failure: &Signature) -> Option<bool> {
    let summary = testbed.plan_branch(Some(seed), Some(branch)).ok()?.simulate().ok()?.summary;
    let fails = Signature::all(&summary).iter().any(|it| it.matches(failure));
    summary.unsupported.is_empty().then_some(fails)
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
