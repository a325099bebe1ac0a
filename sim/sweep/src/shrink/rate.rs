//! Measures how much the failure of a shrunk scenario depends on its seed.

use squall_explore::isolated::ForkError;
use squall_record::{Signature, Verdict};
use squall_scenario::Scenario;
use squall_testbed::Testbed;

use super::{RunResult, ShrinkPool, Stop};

const RUNS_MAX: u64 = 20;

/// The runs of a shrunk scenario with other seeds than its own.
pub struct OtherSeeds<'a> {
    scenario: Scenario,
    signature: &'a Signature,
    has_other_preemptions: bool,
    failed: u64,
    /// The runs that passed or failed.
    runs: u64,
}

impl<'a> OtherSeeds<'a> {
    /// Uses the preemptions of `original`, because a shrunk list applies to only one seed.
    pub fn new(shrunk: &Scenario, original: &Scenario, signature: &'a Signature) -> Self {
        let mut scenario = shrunk.clone();
        let has_other_preemptions = shrunk.system.preemptions != original.system.preemptions;
        scenario.system.preemptions.clone_from(&original.system.preemptions);
        Self { scenario, signature, has_other_preemptions, failed: 0, runs: 0 }
    }

    /// Executes up to `runs_max` runs in an empty pool. Returns the reason if it was stopped.
    pub fn measure(
        &mut self,
        pool: &mut ShrinkPool<'_>,
        testbed: &Testbed,
        runs_max: u64,
    ) -> Result<Option<Stop>, ForkError> {
        let own = self.scenario.seed.unwrap_or_default();
        for offset in 1..=runs_max.min(RUNS_MAX) {
            let seed = Some(own.wrapping_add(offset));
            let scenario = Scenario { seed, ..self.scenario.clone() };
            let simulate = || {
                let run = testbed.plan_scenario(scenario);
                run.map_or_else(RunResult::not_run, |run| RunResult::simulate(&run))
            };
            let result = match pool.run_one(simulate)? {
                Ok(result) => result,
                Err(stop) => return Ok(Some(stop)),
            };
            let has_failed = result.failures.iter().any(|it| it.signature.matches(self.signature));
            self.failed += u64::from(has_failed);
            self.runs += u64::from(result.verdict != Verdict::Inconclusive);
        }
        Ok(None)
    }

    /// Returns `3 of 20 other seeds`, or `None` if no run passed or failed.
    pub fn describe(&self) -> Option<String> {
        let note = if self.has_other_preemptions { ", with their own preemptions" } else { "" };
        (self.runs > 0).then(|| format!("{} of {} other seeds{note}", self.failed, self.runs))
    }
}
