//! Executes the trials of a finding, to measure its failure rate or to verify a fix.
//!
//! Out of scope: selecting the trials and deciding the status (`squall_sweep::finding`).

use std::num::NonZeroUsize;
use std::time::Instant;

use squall_explore::isolated::{ChildLimits, ChildOutcome};
use squall_sweep::finding::{Finding, TrialRun, TrialTally};

use crate::exit::CommandExit;
use crate::parallel;
use crate::sweep::progress::SweepProgress;

/// A failure rate is measured until this many trials have failed.
const MEASURED_FAILURES: u32 = 10;

/// Trials run in batches, so that their number does not depend on `--jobs`.
const BATCH_RUNS_MIN: u64 = 10;

#[derive(Clone, Copy)]
pub(crate) struct TrialLimits {
    pub(crate) runs: u64,
    /// No trial starts after this time.
    pub(crate) deadline: Option<Instant>,
    pub(crate) jobs: NonZeroUsize,
    pub(crate) child: ChildLimits,
}

/// Runs trials until enough have failed to estimate the failure rate.
pub(crate) fn measure(finding: &Finding, limits: TrialLimits) -> Result<TrialTally, CommandExit> {
    let next_batch =
        |it: &TrialTally| (it.failed < MEASURED_FAILURES).then_some(u64::from(it.runs));
    run(finding, finding.seeds(), limits, next_batch, |_| false)
}

/// Runs trials until one fails, or enough have passed to show a fix.
pub(crate) fn verify(finding: &Finding, limits: TrialLimits) -> Result<TrialTally, CommandExit> {
    let needed = finding.runs_to_verify().unwrap_or(0);
    let next_batch = |it: &TrialTally| {
        let missing = needed.saturating_sub(it.passed.into());
        (it.runs == 0 || (it.failed == 0 && missing > 0)).then_some(missing)
    };
    let seeds = finding.seed.into_iter().chain(finding.seeds());
    run(finding, seeds, limits, next_batch, |trial| trial.has_failure(finding))
}

/// Runs batches of the size that `next_batch` returns. A batch ends with the first trial for which
/// `ends_batch` is true.
fn run(
    finding: &Finding,
    seeds: impl Iterator<Item = u64>,
    TrialLimits { runs, deadline, jobs, child }: TrialLimits,
    next_batch: impl Fn(&TrialTally) -> Option<u64>,
    ends_batch: impl Fn(&TrialRun) -> bool,
) -> Result<TrialTally, CommandExit> {
    let mut seeds = seeds.take(usize::try_from(runs).unwrap_or(usize::MAX));
    let planned = finding.runs_to_verify().map_or(runs, |needed| needed.min(runs));
    let (mut progress, mut trials) = (SweepProgress::new(planned, None), TrialTally::default());
    let simulate = |seed: &u64| TrialRun::simulate(finding, *seed);
    let is_late = || deadline.is_some_and(|end| Instant::now() >= end);
    let is_end =
        |ended: &ChildOutcome<TrialRun>| matches!(ended, ChildOutcome::Value(it) if ends_batch(it));
    let is_last = |ended: &ChildOutcome<TrialRun>| is_end(ended) || is_late();
    while let Some(size) = next_batch(&trials).filter(|_| !is_late()) {
        let batch = Vec::from_iter(seeds.by_ref().take(size.max(BATCH_RUNS_MIN) as usize));
        if batch.is_empty() {
            break;
        }
        let all = parallel::run_batch(&mut progress, &batch, jobs, child, simulate, is_last)?;
        // Later runs may have ended first.
        let count = all.iter().position(is_end).map_or(all.len(), |index| index + 1);
        all.into_iter().take(count).for_each(|ended| trials.add(finding, ended));
    }
    progress.clear();
    Ok(trials)
}
