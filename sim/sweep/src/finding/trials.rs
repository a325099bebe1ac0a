//! Executes the trials of a finding, to measure its failure rate or to verify a fix.

use std::ops::ControlFlow;

use super::{Finding, TrialRun, TrialTally};
use crate::{Executor, Stop};

/// A failure rate is measured until this many trials have failed.
pub(super) const MEASURED_FAILURES: u32 = 10;

impl Finding {
    /// Runs trials until enough have failed to estimate the failure rate.
    pub fn measure(&self, executor: &Executor, runs_max: u64) -> Result<TrialTally, Stop> {
        self.try_seeds(executor, self.seeds(), runs_max, false)
    }

    /// Runs trials until one fails, or enough have passed to show a fix. They have at most as many
    /// experiments as `runs_max` runs of the whole scenario.
    pub fn verify(&self, executor: &Executor, runs_max: u64) -> Result<TrialTally, Stop> {
        let all = self.source.testbed.base().scenario.experiments().len();
        let cost_ratio = all.checked_div(self.source.selection.experiments.len()).unwrap_or(1);
        let seeds = self.file.scenario.seed.into_iter().chain(self.seeds());
        self.try_seeds(executor, seeds, runs_max.saturating_mul(cost_ratio as u64), true)
    }

    /// Runs trials until their number suffices, or until the deadline.
    fn try_seeds(
        &self,
        executor: &Executor,
        seeds: impl Iterator<Item = u64>,
        runs_max: u64,
        verifies: bool,
    ) -> Result<TrialTally, Stop> {
        let is_enough = |trials: &TrialTally| match self.runs_to_verify() {
            _ if !verifies => trials.failed >= MEASURED_FAILURES,
            Some(needed) => trials.failed > 0 || u64::from(trials.passed) >= needed,
            None => trials.failed > 0 || trials.runs >= MEASURED_FAILURES,
        };
        let seeds = seeds.take(usize::try_from(runs_max).unwrap_or(usize::MAX));
        let mut pool = executor.pool(|seed: &u64, _| TrialRun::simulate(self, *seed));
        let mut trials = TrialTally::default();

        let result = pool.for_each(seeds, |ended| {
            trials.add(self, ended.outcome, verifies);
            if is_enough(&trials) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        match result {
            Ok(()) | Err(Stop::Time) => Ok(trials),
            Err(stop) => Err(stop),
        }
    }
}
