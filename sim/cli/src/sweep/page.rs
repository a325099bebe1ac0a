//! `--html`: the HTML report of a sweep. Reruns some of the runs that did not pass, to trace their
//! requests.

use std::ops::ControlFlow;
use std::path::Path;

use squall_record::RunRecord;
use squall_record::sweep::SweepOutcome;
use squall_report::page::NamedRun;
use squall_report::page::sweep::{self, SweepPage};
use squall_report::sweep::SweepReport;
use squall_sweep::{Ended, SweepScenario};

use super::args::SweepArgs;
use crate::context::Context;
use crate::exit::{CommandExit, print_stderr};
use crate::{files, origin};

/// Returns the records of some runs, each with its index in `not_passed`. At the deadline or after an
/// interrupt, returns those that have ended.
pub(super) fn repeat(
    context: &Context,
    scenarios: &[&SweepScenario],
    report: SweepReport<'_>,
    not_passed: &[SweepOutcome],
) -> Vec<(usize, RunRecord)> {
    let chosen = sweep::select_runs(report.summary, not_passed);
    let noun = if chosen.len() == 1 { "run" } else { "runs" };
    print_stderr(format_args!("repeating {} {noun} for the HTML report", chosen.len()));
    let simulate = |index: &usize, _| -> Option<RunRecord> {
        let outcome = &not_passed[*index];
        let scenario = scenarios.iter().find(|scenario| scenario.has_run(outcome))?;
        let run = scenario.testbed.plan(Some(outcome.seed)).ok()?;
        let replay =
            report.invocation.replay(&outcome.file, &outcome.selection, Some(outcome.seed));
        origin::simulate_with_traces(&run, Some(replay)).ok()
    };

    let mut records = Vec::new();
    let Ok(executor) = context.executor() else { return records };
    let result = executor.pool(simulate).for_each(chosen, |Ended { job, outcome, .. }| {
        records.extend(outcome.value().ok().flatten().map(|record| (job, record)));
        ControlFlow::Continue(())
    });
    if let Err(stop) = result {
        print_stderr(format_args!("note: the report lacks some runs, because {stop}"));
    }
    records
}

/// Writes the HTML report of a sweep from the outcomes that did not pass, and the `repeated` ones.
pub(super) fn write(
    file: &Path,
    args: &SweepArgs,
    report: SweepReport<'_>,
    not_passed: &[SweepOutcome],
    repeated: &[(usize, RunRecord)],
) -> Result<(), CommandExit> {
    let runs = Vec::from_iter(repeated.iter().map(|(index, record)| NamedRun {
        name: format!("seed {}", not_passed[*index].seed),
        record: record.clone(),
    }));
    let run_indices = repeated.iter().map(|(index, _)| *index).zip(0..).collect();
    let seeds = match args.seeds_or_default() {
        seed if seed.count() == 1 => format!("seed {seed}"),
        seeds => format!("seeds {seeds}"),
    };
    let page =
        SweepPage { report, build: origin::build_info(), seeds, not_passed, runs, run_indices };
    files::write(file, |out| sweep::write(out, &page))
}
