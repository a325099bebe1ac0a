//! Runs the trials of a finding, and counts those that are evidence.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_check::verdict::is_listed_only_on_failure;
use squall_finding::find_gaps;
use squall_record::sweep::SweepOutcome;
use squall_record::{FailedCheck, Signature, Verdict};
use squall_testbed::child::ChildOutcome;

use super::Finding;
use crate::ChildRunResult;

/// The result that the child process of a trial returns.
#[derive(Serialize, Deserialize)]
pub struct TrialRun {
    seed: u64,
    result: ChildRunResult,
    has_effective_faults: bool,
    gaps: BTreeSet<String>,
}

impl TrialRun {
    /// Simulates one seed in this process.
    pub fn simulate(finding: &Finding, seed: u64) -> Self {
        let mut has_effective_faults = false;
        let mut gaps = BTreeSet::new();
        let result =
            ChildRunResult::simulate_with(&finding.scenario(seed).testbed, seed, |record| {
                has_effective_faults = finding.faults.had_effect(record);
                gaps = find_gaps(finding.source.testbed.base(), &finding.file.id.signature, record);
            });
        Self { seed, result, has_effective_faults, gaps }
    }

    /// Returns true if the run has the finding's signature.
    pub fn has_failure(&self, finding: &Finding) -> bool {
        let ChildRunResult::Completed(summary) = &self.result else { return false };
        Signature::all(summary).iter().any(|it| finding.has_signature(it))
    }

    fn into_failure(self, finding: &Finding) -> SweepOutcome {
        let ended = ChildOutcome::Value(self.result);
        let mut outcome = finding.scenario(self.seed).outcome(self.seed, &ended, Duration::ZERO);
        let all = &mut outcome.findings;
        all.retain(|it| it.signature.as_ref().is_some_and(|it| finding.has_signature(it)));
        outcome.properties.retain(|name, _| all.iter().any(|it| it.name == *name));
        outcome
    }
}

#[derive(Default)]
pub struct TrialTally {
    /// All trials, including those that count as neither failed nor passed.
    pub runs: u32,
    pub failed: u32,
    /// The conclusive trials in which the saved faults had an effect and the check passed,
    /// without a gap that the measured trials did not have.
    pub passed: u32,
    /// It lists only the finding, because other checks may depend on the written times of steps.
    pub first_failure: Option<SweepOutcome>,
    /// The other signatures of the finding's check.
    pub(super) other_failures: BTreeSet<Signature>,
    /// The gaps of all trials.
    pub(super) gaps: BTreeSet<String>,
}

impl TrialTally {
    /// Adds a trial that `verifies` a fix, or else measures the failure rate.
    pub(super) fn add(&mut self, finding: &Finding, ended: ChildOutcome<TrialRun>, verifies: bool) {
        self.runs += 1;
        let ChildOutcome::Value(run) = ended else { return };
        // While the rate is measured, every gap becomes a known one.
        let has_known_gaps = !verifies
            || finding.before().failed == 0
            || run.gaps.iter().all(|it| finding.file.saved.allows_gap(it));
        self.gaps.extend(run.gaps.iter().cloned());
        if run.has_failure(finding) {
            self.failed += 1;
            self.first_failure.get_or_insert_with(|| run.into_failure(finding));
            return;
        }
        let ChildRunResult::Completed(summary) = &run.result else { return };
        let find_check =
            |checks: Vec<FailedCheck>| checks.into_iter().find(|it| finding.has_check(it));
        let is_unlisted = is_listed_only_on_failure(&finding.file.id.signature);
        if let Some(check) = find_check(FailedCheck::from_summary(summary)) {
            // A command that reports failed tests has no signature.
            let signature = Signature::all(summary).into_iter().find(|it| it.check == check);
            self.other_failures.insert(signature.unwrap_or_else(|| check.into()));
        } else if run.has_effective_faults
            && has_known_gaps
            && summary.verdict != Verdict::Inconclusive
            && summary.unsupported.is_empty()
            && (find_check(FailedCheck::passed_in(summary)).is_some() || is_unlisted)
        {
            self.passed += 1;
        }
    }
}
