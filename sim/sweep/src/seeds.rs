//! Runs scenarios with many seeds.

use std::ops::ControlFlow;

use squall_record::sweep::SweepOutcome;

use crate::{ChildRunResult, Ended, Executor, Pool, Stop, SweepRun, SweepScenario};

pub type SeedPool<'a> = Pool<'a, SweepRun, ChildRunResult>;

/// Returns a pool that simulates the runs of `scenarios` on the local machine.
pub fn local_pool<'a>(executor: &'a Executor, scenarios: &'a [SweepScenario]) -> SeedPool<'a> {
    executor.pool(|run: &SweepRun, _| {
        ChildRunResult::simulate(&scenarios[run.scenario].testbed, run.seed)
    })
}

/// Executes `runs`, and passes their outcomes to `on_outcome`, as [`Pool::for_each`] does.
pub fn run(
    pool: &mut SeedPool<'_>,
    scenarios: &[SweepScenario],
    runs: impl IntoIterator<Item = SweepRun>,
    mut on_outcome: impl FnMut(SweepOutcome) -> ControlFlow<()>,
) -> Result<(), Stop> {
    pool.for_each(runs, |Ended { job, outcome, elapsed }| {
        on_outcome(scenarios[job.scenario].outcome(job.seed, &outcome, elapsed))
    })
}
