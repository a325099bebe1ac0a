//! `--html`: the HTML report of a sweep. Reruns some of the runs that did not pass, to trace their
//! requests.

use std::collections::BTreeMap;
use std::path::Path;

use squall_explore::isolated::{ChildLimits, ChildOutcome};
use squall_record::RunRecord;
use squall_record::sweep::SweepOutcome;
use squall_report::page::NamedRun;
use squall_report::page::sweep::{self, SweepPage};
use squall_report::sweep::SweepReport;
use squall_sweep::SweepScenario;

use super::args::SweepArgs;
use crate::exit::{CommandExit, print_stderr};
use crate::{files, origin, parallel};

/// Writes the HTML report of a sweep from the outcomes that did not pass.
pub(super) fn write(
    file: &Path,
    args: &SweepArgs,
    scenarios: &[&SweepScenario],
    report: SweepReport<'_>,
    not_passed: &[SweepOutcome],
) -> Result<(), CommandExit> {
    let chosen = sweep::select_runs(report.summary, not_passed);
    let noun = if chosen.len() == 1 { "run" } else { "runs" };
    print_stderr(format_args!("repeating {} {noun} for {}", chosen.len(), file.display()));
    let limits = ChildLimits { real_time: 2 * args.run_timeout, ..args.limits() };
    let run_one = |index: &usize| -> Option<RunRecord> {
        let outcome = &not_passed[*index];
        let scenario = scenarios.iter().find(|scenario| scenario.has_run(outcome))?;
        let run = scenario.testbed.plan(Some(outcome.seed)).ok()?;
        let replay =
            report.invocation.replay(&outcome.file, &outcome.selection, Some(outcome.seed));
        origin::simulate_with_traces(&run, Some(replay)).ok()
    };
    let resolved =
        parallel::run_all(&chosen, parallel::jobs(args.jobs), limits, run_one, |_| false)?;
    let mut runs: Vec<NamedRun> = Vec::new();
    let mut run_indices = BTreeMap::new();
    for (index, ended) in chosen.into_iter().zip(resolved) {
        if let ChildOutcome::Value(Some(record)) = ended {
            run_indices.insert(index, runs.len());
            runs.push(NamedRun { name: format!("seed {}", not_passed[index].seed), record });
        }
    }
    let seeds = match args.seeds_or_default() {
        seed if seed.count() == 1 => format!("seed {seed}"),
        seeds => format!("seeds {seeds}"),
    };
    let page =
        SweepPage { report, build: origin::build_info(), seeds, not_passed, runs, run_indices };
    files::write(file, |out| sweep::write(out, &page))
}
