//! `--html`: the HTML report of a sweep. Reruns some of the runs that did not pass, to trace their
//! requests.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use squall_record::RunRecord;
use squall_record::sweep::SweepOutcome;
use squall_report::page::NamedRun;
use squall_report::page::sweep::{self, SweepPage};
use squall_report::sweep::SweepReport;
use squall_sweep::{Ended, Stop, SweepScenario};
use squall_testbed::child::ChildOutcome;

use super::args::SweepArgs;
use crate::context::Context;
use crate::exit::{CommandExit, print_stderr, stopped};
use crate::{files, origin};

/// Writes the HTML report of a sweep from the outcomes that did not pass.
pub(super) fn write(
    file: &Path,
    args: &SweepArgs,
    context: &Context,
    scenarios: &[&SweepScenario],
    report: SweepReport<'_>,
    not_passed: &[SweepOutcome],
) -> Result<(), CommandExit> {
    let chosen = sweep::select_runs(report.summary, not_passed);
    let noun = if chosen.len() == 1 { "run" } else { "runs" };
    print_stderr(format_args!("repeating {} {noun} for {}", chosen.len(), file.display()));
    let run_one = |index: &usize, _| -> Option<RunRecord> {
        let outcome = &not_passed[*index];
        let scenario = scenarios.iter().find(|scenario| scenario.has_run(outcome))?;
        let run = scenario.testbed.plan(Some(outcome.seed)).ok()?;
        let replay =
            report.invocation.replay(&outcome.file, &outcome.selection, Some(outcome.seed));
        origin::simulate_with_traces(&run, Some(replay)).ok()
    };

    let mut runs: Vec<NamedRun> = Vec::new();
    let mut run_indices = BTreeMap::new();
    let result =
        context.executor()?.pool(run_one).for_each(chosen, |Ended { job, outcome, .. }| {
            if let ChildOutcome::Value(Some(record)) = outcome {
                run_indices.insert(job, runs.len());
                runs.push(NamedRun { name: format!("seed {}", not_passed[job].seed), record });
            }
            ControlFlow::Continue(())
        });
    // At the deadline, the page has the runs that have ended.
    result.or_else(|stop| if stop == Stop::Time { Ok(()) } else { Err(stopped(stop)) })?;

    let seeds = match args.seeds_or_default() {
        seed if seed.count() == 1 => format!("seed {seed}"),
        seeds => format!("seeds {seeds}"),
    };
    let page =
        SweepPage { report, build: origin::build_info(), seeds, not_passed, runs, run_indices };
    files::write(file, |out| sweep::write(out, &page))
}
