//! Saves findings, and decides whether a saved finding is fixed.
//!
//! A shrunk scenario cannot show a fix: its times, durations and preemptions are minimal for one seed
//! and one version of the system, and its clients and checks are copies. A trial is therefore a
//! seed of the current scenario, with its written steps shifted. The saved faults only select the
//! seeds, and the failure rate is measured with trials too.

mod faults;
mod file;
mod gaps;
mod trial;
mod trials;

use std::collections::BTreeSet;
use std::path::Path;

use squall_record::sweep::{
    DistinctFailure, FailureCounts, FindingStatus, SweepSummary, TrackedFinding,
};
use squall_record::{FailedCheck, Selection, Signature};
use squall_scenario::Scenario;
use squall_scenario::file::SavedFinding;
use squall_scenario::file::write::write;
use squall_testbed::OpenError;
use squall_testbed::finding::{FindingFile, system_options};
use xxhash_rust::xxh3::xxh3_64;

use crate::SweepScenario;
use faults::SavedFaults;
pub use file::{Destination, SavedRun, save, save_run};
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

/// Returns the `finding` key, without counts, for a failure of `source` that `scenario` reproduces.
pub fn describe(source: &SweepScenario, scenario: &Scenario, signature: String) -> SavedFinding {
    SavedFinding {
        source: source.file.rsplit('/').next().unwrap_or_default().to_owned(),
        variant: source.selection.variant.clone(),
        options: system_options(Path::new(&source.file), &source.selection),
        signature,
        failed: None,
        passed: None,
        digest: digest(source, scenario),
        other_failures: Vec::new(),
        gaps: Vec::new(),
        accepted: None,
    }
}

/// Returns the experiments of a finding, unless it has none or `source` lacks one.
pub(crate) fn experiments(file: &FindingFile, source: &SweepScenario) -> Option<Vec<String>> {
    let names = file.scenario.experiments();
    let exist = source.testbed.base().scenario.check_experiments(&names).is_ok();
    (exist && !names.is_empty()).then_some(names)
}

/// Returns true if a finding was saved with other options, clients, phases or checks than `source` has.
pub(crate) fn is_stale(file: &FindingFile, source: &SweepScenario) -> bool {
    file.saved.digest != digest(source, &file.scenario)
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
        let measured = sources.iter().find(|it| !is_stale(&file, it));
        let source = measured.unwrap_or(default);
        let names = experiments(&file, source).filter(|_| source.selection.experiments.is_empty());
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
            digest: digest(&self.source, &self.file.scenario),
            other_failures: others.iter().map(Signature::to_string).collect(),
            gaps: trials.gaps.iter().cloned().collect(),
            ..self.file.saved.clone()
        };
        file::update(&self.file, &saved)?;
        self.file.saved = saved;
        Ok(())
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
        self.before().runs_to_verify().filter(|_| !self.is_stale())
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
        others.find(|other| !known.iter().any(|saved| other.matches_text(saved)))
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
            _ if self.is_stale() => {
                "the scenario or the options have changed since its failure rate was measured"
            }
            None => "its failure rate is unknown; before the fix, use `--shrink` with more seeds",
            Some(_) if trials.passed == 0 && trials.runs > 0 => {
                trials.gaps.iter().find(|it| !self.file.saved.gaps.contains(it)).map_or(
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

    /// Returns true if the failure rate was measured with another scenario or other options.
    fn is_stale(&self) -> bool {
        is_stale(&self.file, &self.source)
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
        signature.matches_text(&self.file.saved.signature)
    }

    fn has_check(&self, check: &FailedCheck) -> bool {
        Signature::is_name_of_check(&self.file.saved.signature, &check.to_string())
    }

    fn before(&self) -> FailureCounts {
        counts(self.file.saved.failed.unwrap_or(0), self.file.saved.passed.unwrap_or(0))
    }
}

fn counts(failed: u32, passed: u32) -> FailureCounts {
    FailureCounts { failed: failed.into(), runs: u64::from(failed) + u64::from(passed) }
}

/// Hashes how the system is tested in the experiments of the finding `file`. Omits the configuration of
/// the system, which a fix may change. Of the results of discovery, it covers only which requests of
/// `file` are missing.
fn digest(source: &SweepScenario, file: &Scenario) -> String {
    let Selection { explore, setup, test, requests, call_fault, implementations, .. } =
        &source.selection;
    let mut scenario = Scenario::clone(&source.testbed.base().scenario);
    if !file.experiments().is_empty() {
        scenario.select_experiments(&file.experiments());
    }
    // A hash would confirm a guessed password.
    source.testbed.base().conceal_commands(&mut scenario);
    scenario.name.clear();
    (scenario.description, scenario.seed, scenario.allow_failure) = (None, None, None);

    let system = &mut scenario.system;
    system.over = None;
    system.environment.clear();
    system.images.clear();
    system.scale.clear();
    system.implementations.values_mut().for_each(|program| program.settings = None);

    let mut text = if scenario.is_generated() {
        let [setup, requests] =
            [setup, requests].map(|all| Vec::from_iter(all.iter().map(|it| &it.masked)));
        let test = test.as_ref().map(|it| &it.masked);
        format!("{explore} {setup:?} {test:?} {requests:?} {implementations:?}")
    } else {
        format!("{explore} {}", write(&scenario, ""))
    };
    text.extend(call_fault.as_ref().map(ToString::to_string));
    if scenario.is_generated() {
        text.extend(request_names(file).difference(&request_names(&scenario)).cloned());
    }
    format!("{:016x}", xxh3_64(text.as_bytes()))
}

fn request_names(scenario: &Scenario) -> BTreeSet<String> {
    let requests = scenario.clients.iter().flat_map(|it| it.requests());
    requests.map(|it| it.url.value.origin() + &it.name()).collect()
}
