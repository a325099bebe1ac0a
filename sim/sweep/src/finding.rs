//! Decides whether a saved finding is fixed.
//!
//! A shrunk scenario cannot show a fix: its times, durations and preemptions are minimal for one seed
//! and one version of the system, and its clients and checks are copies. A trial is therefore a
//! seed of the current scenario, with its written steps shifted. The saved faults only select the
//! seeds, and the failure rate is measured with trials too.

mod faults;
mod trial;
mod trials;

use std::collections::BTreeSet;

use squall_finding::FindingFile;
use squall_record::sweep::{
    DistinctFailure, FailureCounts, FindingStatus, SweepSummary, TrackedFinding,
};
use squall_record::{FailedCheck, Selection, Signature};
use squall_scenario::file::SavedFinding;
use squall_testbed::OpenError;

use crate::SweepScenario;
use faults::SavedFaults;
pub use trial::{TrialRun, TrialTally};

/// The number of seeds that are searched for the saved faults.
const SEEDS_MAX: u64 = 20_000;

/// A saved finding, and the current version of the scenario in which it was found.
#[derive(Clone)]
pub struct Finding {
    pub file: FindingFile,
    faults: SavedFaults,
    /// It has only the experiments of `file`.
    source: SweepScenario,
    /// `source` with shifted steps, if it has any to shift.
    shifted: Option<SweepScenario>,
}

/// Returns the row of a saved finding in the result of a command, without counts.
pub(crate) fn row(
    file: &FindingFile,
    source: &SweepScenario,
    status: FindingStatus,
) -> TrackedFinding {
    let secrets = &source.testbed.base().secrets;
    let steps = SavedFaults::new(&file.scenario).steps;
    TrackedFinding {
        status,
        scenario: source.label(),
        signature: file.id.signature.clone(),
        now: FailureCounts::default(),
        before: counts(file.saved.failed.unwrap_or(0), file.saved.passed.unwrap_or(0)),
        file: Some(file.path.display().to_string()),
        faults: steps.iter().map(|step| secrets.masked(&step.to_string())).collect(),
        reason: file.saved.accepted.as_ref().map(|reason| secrets.masked(reason)),
    }
}

impl Finding {
    /// Prepares the trials of a finding. They use the first of `sources` with which its failure rate was
    /// measured, or else `default`.
    pub fn new(
        file: FindingFile,
        default: &SweepScenario,
        sources: &[SweepScenario],
    ) -> Result<Self, OpenError> {
        let measured = sources.iter().find(|it| it.source().change(&file).is_none());
        let source = measured.unwrap_or(default);
        let names = file
            .experiments(source.testbed.base())
            .filter(|_| source.selection.experiments.is_empty());
        let source = names.map_or_else(|| source.clone(), |names| source.with_experiments(names));

        let shifted = source.testbed.with_shifted_steps()?.map(|testbed| SweepScenario {
            selection: Selection { shift_steps: true, ..source.selection.clone() },
            testbed,
            ..source.clone()
        });
        Ok(Self { faults: SavedFaults::new(&file.scenario), file, source, shifted })
    }

    /// Returns the scenarios of the trials.
    pub fn scenarios(&self) -> impl Iterator<Item = &SweepScenario> {
        [&self.source].into_iter().chain(&self.shifted)
    }

    /// Returns true if the failure rate is unknown, or is from too few runs or from another scenario.
    pub fn needs_rate(&self) -> bool {
        self.runs_to_verify().is_none() || self.before().runs < trials::MEASURED_FAILURES.into()
    }

    /// Saves the counts from trials of the system that has `failures`. The error is a message for the user.
    pub fn save_rate(
        &mut self,
        trials: &TrialTally,
        failures: &[DistinctFailure],
    ) -> Result<(), String> {
        let others = self.other_failures(trials, failures);
        let saved = SavedFinding {
            failed: Some(trials.failed),
            passed: Some(trials.passed),
            other_failures: others.into_iter().collect(),
            gaps: trials.gaps.iter().cloned().collect(),
            ..self.file.saved.clone()
        };
        let source = self.source.source();
        let saved = source.with_conditions(saved, &self.file.scenario);
        source.update(&mut self.file, saved)
    }

    /// Returns the seeds that generate faults like the saved ones, except the saved seed.
    fn seeds(&self) -> impl Iterator<Item = u64> {
        (0..SEEDS_MAX).filter(move |seed| {
            Some(*seed) != self.file.scenario.seed
                && self.faults.are_planned(&self.scenario(*seed).testbed, *seed)
        })
    }

    /// Returns the number of passing trials that show it to be fixed, if a valid rate is known.
    pub fn runs_to_verify(&self) -> Option<u64> {
        self.before().runs_to_verify().filter(|_| self.change().is_none())
    }

    /// Returns true if a failure of a sweep can be this finding. Only shrinking would show which of its
    /// faults it needs. An accepted failure is not listed in a sweep.
    pub fn is(&self, failure: &DistinctFailure) -> bool {
        self.file.saved.accepted.is_none()
            && failure.label() == self.source.label()
            && failure.signature.as_ref().is_some_and(|it| self.has_signature(it))
    }

    /// Returns a signature that its check did not have when it was saved. An edit may have changed
    /// only the failure's message.
    pub fn changed_signature(
        &self,
        trials: &TrialTally,
        summary: &SweepSummary,
    ) -> Option<Signature> {
        let known = &self.file.saved.other_failures;
        let mut others = self.other_failures(trials, &summary.failures).into_iter();
        others.find(|other| !known.iter().any(|saved| other.matches(saved)))
    }

    /// Returns the status after the trials and the sweep, in which it has occurred as `failure`.
    pub fn status(
        &self,
        trials: &TrialTally,
        summary: &SweepSummary,
        failure: Option<&DistinctFailure>,
    ) -> TrackedFinding {
        let now = match failure {
            Some(it) => FailureCounts { failed: it.runs, runs: summary.runs_of(&it.label()) },
            None => counts(trials.failed, trials.passed),
        };
        let (status, reason) = match self.missing_evidence(trials, summary) {
            _ if self.file.saved.accepted.is_some() => (FindingStatus::Known, None),
            _ if now.failed > 0 => (FindingStatus::Ongoing, None),
            Some(reason) => (FindingStatus::Unseen, Some(reason)),
            None => (FindingStatus::Fixed, None),
        };
        let row = row(&self.file, &self.source, status);
        TrackedFinding { now, reason: reason.or(row.reason), ..row }
    }

    /// Returns why runs without the failure do not show that it is fixed.
    fn missing_evidence(&self, trials: &TrialTally, summary: &SweepSummary) -> Option<String> {
        if let Some(other) = self.changed_signature(trials, summary) {
            return Some(format!("the check now fails as `{other}`"));
        }
        let reason = match self.runs_to_verify() {
            _ if let Some(change) = self.change() => return Some(change),
            None => "its failure rate is unknown; before the fix, use `--shrink` with more seeds",
            Some(_) if trials.passed == 0 && trials.runs > 0 => {
                trials.gaps.iter().find(|it| !self.file.saved.allows_gap(it)).map_or(
                    "no run passed the check while the saved faults had an effect",
                    String::as_str,
                )
            }
            Some(needed) => {
                let more = needed.saturating_sub(trials.passed.into());
                let uncounted = match trials.runs - trials.passed - trials.failed {
                    0 => String::new(),
                    count => format!("; runs that did not count: {count}"),
                };
                return (more > 0).then(|| format!("{more} more are needed{uncounted}"));
            }
        };
        Some(reason.to_owned())
    }

    /// Returns the scenario of a trial. The saved seed runs as written, which repeats the failure if
    /// the system has not changed.
    fn scenario(&self, seed: u64) -> &SweepScenario {
        self.shifted
            .as_ref()
            .filter(|_| Some(seed) != self.file.scenario.seed)
            .unwrap_or(&self.source)
    }

    /// Returns how the scenario or the options differ from those with which the failure rate was measured.
    fn change(&self) -> Option<String> {
        self.source.source().change(&self.file)
    }

    /// Returns the other signatures of the finding's check.
    fn other_failures(
        &self,
        trials: &TrialTally,
        failures: &[DistinctFailure],
    ) -> BTreeSet<Signature> {
        let label = self.source.label();
        let failures = failures.iter().filter(|it| it.label() == label && !self.is(it));
        let signatures = failures.filter_map(|failure| failure.signature.as_ref());
        let same_check = signatures.filter(|signature| self.has_check(&signature.check));
        same_check.chain(&trials.other_failures).cloned().collect()
    }

    fn has_signature(&self, signature: &Signature) -> bool {
        signature.matches(&self.file.id.signature)
    }

    fn has_check(&self, check: &FailedCheck) -> bool {
        self.file.id.signature.is_of(&check.to_string())
    }

    fn before(&self) -> FailureCounts {
        counts(self.file.saved.failed.unwrap_or(0), self.file.saved.passed.unwrap_or(0))
    }
}

fn counts(failed: u32, passed: u32) -> FailureCounts {
    FailureCounts { failed: failed.into(), runs: u64::from(failed) + u64::from(passed) }
}
