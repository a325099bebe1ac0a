//! Decides whether a saved finding is fixed.
//!
//! A shrunk scenario cannot show a fix: its times, durations and preemptions are minimal for one seed
//! and one version of the system, and its clients and checks are copies. A trial is therefore a
//! seed of the current scenario, with its written steps shifted. The saved faults only select the
//! seeds, and the failure rate is measured with trials too.

mod faults;
mod gaps;
mod trial;
mod trials;

use std::collections::BTreeSet;
use std::path::PathBuf;

use squall_record::sweep::{
    DistinctFailure, FailureCounts, FindingStatus, SweepSummary, TrackedFinding,
};
use squall_record::{FailedCheck, Selection, Signature};
use squall_scenario::Scenario;
use squall_scenario::file::SavedFinding;
use squall_scenario::file::write::write;
use squall_testbed::OpenError;
use xxhash_rust::xxh3::xxh3_64;

use crate::SweepScenario;
use faults::SavedFaults;
pub use trial::{TrialRun, TrialTally};

/// The number of seeds that are searched for the saved faults.
const SEEDS_MAX: u64 = 20_000;

/// A saved finding, and the current version of the scenario in which it was found.
pub struct Finding {
    pub path: PathBuf,
    pub saved: SavedFinding,
    /// The seed of the saved file.
    pub seed: Option<u64>,
    faults: SavedFaults,
    source: SweepScenario,
    /// `source` with shifted steps, if it has any to shift.
    pub shifted: Option<SweepScenario>,
}

impl Finding {
    /// Returns `None` if `file` is not a finding of `source` and its variant.
    pub fn new(
        path: PathBuf,
        file: &Scenario,
        source: &SweepScenario,
    ) -> Result<Option<Self>, OpenError> {
        let is_of_source = |it: &SavedFinding| {
            it.source == file_name(source) && it.variant == source.selection.variant
        };
        let Some(saved) = file.finding.clone().filter(is_of_source) else { return Ok(None) };
        let shifted = source.testbed.with_shifted_steps()?.map(|testbed| SweepScenario {
            file: source.file.clone(),
            selection: Selection { shift_steps: true, ..source.selection.clone() },
            testbed,
            fingerprint: source.fingerprint.clone(),
        });
        let (seed, faults) = (file.seed, SavedFaults::new(file));
        Ok(Some(Self { path, saved, seed, faults, source: source.clone(), shifted }))
    }

    /// Returns the scenario with which the failure rate in `file` was measured, if it is unchanged.
    pub fn measured_with<'a>(
        file: &Scenario,
        all: &'a [SweepScenario],
    ) -> Option<&'a SweepScenario> {
        let saved = file.finding.as_ref()?;
        all.iter().find(|source| saved.digest == digest(source))
    }

    /// Returns the `finding` key for a failure of `source`, without counts.
    pub fn unmeasured(source: &SweepScenario, signature: &Signature) -> SavedFinding {
        SavedFinding {
            source: file_name(source),
            variant: source.selection.variant.clone(),
            signature: signature.to_string(),
            failed: None,
            passed: None,
            digest: digest(source),
            other_failures: Vec::new(),
            gaps: Vec::new(),
        }
    }

    /// Sets the counts from trials of the system that has `failures`.
    pub fn set_rate(&mut self, trials: &TrialTally, failures: &[DistinctFailure]) {
        if trials.failed + trials.passed > 0 {
            (self.saved.failed, self.saved.passed) = (Some(trials.failed), Some(trials.passed));
        }
        let others = self.other_failures(trials, failures);
        self.saved.other_failures = others.iter().map(Signature::to_string).collect();
        self.saved.gaps = trials.new_gaps.iter().cloned().collect();
    }

    /// Returns the seeds that generate faults like the saved ones, except [`Self::seed`].
    pub fn seeds(&self) -> impl Iterator<Item = u64> {
        (0..SEEDS_MAX).filter(move |seed| {
            Some(*seed) != self.seed
                && self.faults.are_planned(&self.scenario(*seed).testbed, *seed)
        })
    }

    /// Returns the number of passing trials that show it to be fixed, if a valid rate is known.
    pub fn runs_to_verify(&self) -> Option<u64> {
        self.before().runs_to_verify().filter(|_| !self.is_stale())
    }

    /// Returns true if a failure of a sweep is this finding.
    pub fn is(&self, failure: &DistinctFailure) -> bool {
        failure.label() == self.source.label()
            && failure.signature.as_ref().is_some_and(|it| self.has_signature(it))
    }

    /// Returns a signature that its check did not have when it was saved. An edit may have changed
    /// only the failure's message.
    pub fn changed_signature(
        &self,
        trials: &TrialTally,
        summary: &SweepSummary,
    ) -> Option<Signature> {
        let known = &self.saved.other_failures;
        let mut others = self.other_failures(trials, &summary.failures).into_iter();
        others.find(|other| !known.iter().any(|saved| other.matches_text(saved)))
    }

    /// Returns the status after the trials and the sweep.
    pub fn status(&self, trials: &TrialTally, summary: &SweepSummary) -> TrackedFinding {
        let scenario = self.source.label();
        let now = match summary.failures.iter().find(|failure| self.is(failure)) {
            Some(it) => FailureCounts { failed: it.runs, runs: summary.runs_of(&scenario) },
            None => counts(trials.failed, trials.passed),
        };
        let reason = if now.failed > 0 { None } else { self.missing_evidence(trials, summary) };
        let status = match reason {
            _ if now.failed > 0 => FindingStatus::Ongoing,
            Some(_) => FindingStatus::Unseen,
            None => FindingStatus::Fixed,
        };
        let secrets = &self.source.testbed.base().secrets;
        TrackedFinding {
            status,
            scenario,
            signature: self.saved.signature.clone(),
            now,
            before: self.before(),
            file: Some(self.path.display().to_string()),
            faults: self.faults.steps.iter().map(|it| secrets.masked(&it.to_string())).collect(),
            reason,
        }
    }

    /// Returns why runs without the failure do not show that it is fixed.
    fn missing_evidence(&self, trials: &TrialTally, summary: &SweepSummary) -> Option<String> {
        if let Some(other) = self.changed_signature(trials, summary) {
            return Some(format!("the check now fails as `{other}`"));
        }
        let reason = match self.runs_to_verify() {
            _ if self.is_stale() => {
                "the scenario or the options have changed since its failure rate was measured"
            }
            None => "its failure rate is unknown; before the fix, use `--shrink` with more seeds",
            Some(_) if trials.passed == 0 && trials.runs > 0 => trials.new_gaps.first().map_or(
                "no run passed the check while the saved faults had an effect",
                String::as_str,
            ),
            Some(needed) => {
                let more = needed.saturating_sub(trials.passed.into());
                return (more > 0).then(|| format!("{more} more are needed"));
            }
        };
        Some(reason.to_owned())
    }

    /// Returns the scenario of a trial. The saved seed runs as written, which repeats the failure if
    /// the system has not changed.
    fn scenario(&self, seed: u64) -> &SweepScenario {
        self.shifted.as_ref().filter(|_| Some(seed) != self.seed).unwrap_or(&self.source)
    }

    /// Returns true if the failure rate was measured with another scenario or other options.
    fn is_stale(&self) -> bool {
        self.saved.digest != digest(&self.source)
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
        signature.matches_text(&self.saved.signature)
    }

    fn has_check(&self, check: &FailedCheck) -> bool {
        Signature::is_name_of_check(&self.saved.signature, &check.to_string())
    }

    fn before(&self) -> FailureCounts {
        counts(self.saved.failed.unwrap_or(0), self.saved.passed.unwrap_or(0))
    }
}

fn counts(failed: u32, passed: u32) -> FailureCounts {
    FailureCounts { failed: failed.into(), runs: u64::from(failed) + u64::from(passed) }
}

fn file_name(source: &SweepScenario) -> String {
    source.file.rsplit('/').next().unwrap_or_default().to_owned()
}

/// Hashes how the system is tested. Omits the configuration of the system, which a fix may change.
fn digest(source: &SweepScenario) -> String {
    let mut scenario = Scenario::clone(&source.testbed.base().scenario);
    scenario.name.clear();
    (scenario.description, scenario.seed, scenario.allow_failure) = (None, None, None);
    let system = &mut scenario.system;
    system.over = None;
    system.environment.clear();
    system.images.clear();
    system.scale.clear();
    system.implementations.values_mut().for_each(|program| program.settings = None);
    let mut text = format!("{} {}", source.selection.explore, write(&scenario, ""));
    text.extend(source.selection.call_fault.as_ref().map(ToString::to_string));
    format!("{:016x}", xxh3_64(text.as_bytes()))
}
