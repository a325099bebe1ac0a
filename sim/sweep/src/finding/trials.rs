//! Executes the trials of a finding, to measure its failure rate or to verify a fix.

use std::ops::ControlFlow;

use super::{Finding, TrialRun, TrialTally};
use crate::{Executor, Stop};

/// A failure rate is measured until this many trials have failed.
pub(super) const MEASURED_FAILURES: u32 = 10;

impl Finding {
    /// Runs trials until enough have failed to estimate the failure rate.
    pub fn measure(&self, executor: &Executor, runs_max: u64) -> Result<TrialTally, Stop> {
        self.try_seeds(executor, self.seeds(), runs_max, |it| it.failed >= MEASURED_FAILURES)
    }

    /// Runs trials until one fails, or enough have passed to show a fix.
    pub fn verify(&self, executor: &Executor, runs_max: u64) -> Result<TrialTally, Stop> {
        let needed = self.runs_to_verify();
        let seeds = self.seed.into_iter().chain(self.seeds());
        self.try_seeds(executor, seeds, runs_max, |it| {
            let without_rate = it.runs >= MEASURED_FAILURES;
            it.failed > 0 || needed.map_or(without_rate, |needed| u64::from(it.passed) >= needed)
        })
    }

    /// Runs trials until they are enough, or until the deadline.
    fn try_seeds(
        &self,
        executor: &Executor,
        seeds: impl Iterator<Item = u64>,
        runs_max: u64,
        is_enough: impl Fn(&TrialTally) -> bool,
    ) -> Result<TrialTally, Stop> {
        let seeds = seeds.take(usize::try_from(runs_max).unwrap_or(usize::MAX));
        let mut pool = executor.pool(|seed: &u64, _| TrialRun::simulate(self, *seed));
        let mut trials = TrialTally::default();

        let result = pool.for_each(seeds, |ended| {
            trials.add(self, ended.outcome);
            if is_enough(&trials) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        match result {
            Ok(()) | Err(Stop::Time) => Ok(trials),
            Err(stop) => Err(stop),
        }
    }
}
