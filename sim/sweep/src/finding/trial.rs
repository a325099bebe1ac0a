//! Runs the trials of a finding, and counts those that are evidence.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_explore::isolated::ChildOutcome;
use squall_record::sweep::SweepOutcome;
use squall_record::{FailedCheck, Signature, Verdict};

use super::Finding;
use crate::ChildRunResult;

/// The result that the child process of a trial returns.
#[derive(Serialize, Deserialize)]
pub struct TrialRun {
    seed: u64,
    result: ChildRunResult,
    has_effective_faults: bool,
}

impl TrialRun {
    /// Simulates one seed in this process.
    pub fn simulate(finding: &Finding, seed: u64) -> Self {
        let mut has_effective_faults = false;
        let result = ChildRunResult::simulate_with(&finding.source.testbed, seed, |record| {
            has_effective_faults = finding.faults.had_effect(record);
        });
        Self { seed, result, has_effective_faults }
    }

    /// Returns true if the run has the finding's signature.
    pub fn has_failure(&self, finding: &Finding) -> bool {
        let ChildRunResult::Completed(summary) = &self.result else { return false };
        Signature::all(summary).iter().any(|it| finding.has_signature(it))
    }
}

#[derive(Default)]
pub struct TrialTally {
    /// All trials, including those that are no evidence.
    pub runs: u32,
    pub failed: u32,
    /// The conclusive trials in which the saved faults had an effect and the check passed.
    pub passed: u32,
    pub first_failure: Option<SweepOutcome>,
    /// The other signatures of the finding's check.
    pub(super) other_failures: BTreeSet<Signature>,
}

impl TrialTally {
    pub fn add(&mut self, finding: &Finding, ended: ChildOutcome<TrialRun>) {
        self.runs += 1;
        let ChildOutcome::Value(run) = ended else { return };
        if run.has_failure(finding) {
            self.failed += 1;
            let (seed, ended) = (run.seed, ChildOutcome::Value(run.result));
            let outcome = || finding.source.outcome(seed, &ended, Duration::ZERO);
            self.first_failure.get_or_insert_with(outcome);
            return;
        }
        let ChildRunResult::Completed(summary) = &run.result else { return };
        let own = |checks: Vec<FailedCheck>| checks.into_iter().find(|it| finding.has_check(it));
        if let Some(check) = own(FailedCheck::from_summary(summary)) {
            // A command that reports failed tests has no signature.
            let signature = Signature::all(summary).into_iter().find(|it| it.check == check);
            self.other_failures.insert(signature.unwrap_or_else(|| check.into()));
        } else if run.has_effective_faults
            && summary.verdict != Verdict::Inconclusive
            && summary.unsupported.is_empty()
            && own(FailedCheck::passed_in(summary)).is_some()
        {
            self.passed += 1;
        }
    }
}
