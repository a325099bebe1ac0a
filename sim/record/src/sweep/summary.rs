//! The result of a sweep.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    AllowedRuns, FindingKind, MetricDistribution, PropertyTally, SweepOutcome, SweepVerdict,
    TrackedFinding, label,
};
use crate::calls::CallInventory;
use crate::{ReplacedContainers, Scope, Selection, Signature};

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum SweepEnding {
    Complete,
    /// `--max-time` was reached.
    Time,
    /// `--until-failure` found a failure.
    Failure,
    Interrupted,
}

/// Number of runs per verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VerdictCounts {
    pub runs: u64,
    pub passed: u64,
    /// Runs that passed, but whose faults had no effect. `passed` excludes them.
    #[serde(default)]
    pub no_effect: u64,
    pub failed: u64,
    pub inconclusive: u64,
    pub error: u64,
    /// Runs that exceeded the time limit.
    pub hung: u64,
    pub aborted: u64,
    /// Runs that exceeded the memory limit.
    pub memory: u64,
    /// Runs that used a known source of nondeterminism, whatever their verdict.
    #[serde(default)]
    pub nondeterministic: u64,
}

impl VerdictCounts {
    pub fn get(&self, verdict: SweepVerdict) -> u64 {
        let mut counts = *self;
        *counts.slot(verdict)
    }

    /// Returns the number of runs that failed, were inconclusive or had a simulator error.
    pub fn not_passed(&self) -> u64 {
        self.runs - self.passed - self.no_effect
    }

    /// Returns true if faults had no effect in some runs, and no run passed or failed.
    pub fn has_only_no_effect(&self) -> bool {
        self.no_effect > 0 && self.passed + self.failed == 0
    }

    fn slot(&mut self, verdict: SweepVerdict) -> &mut u64 {
        match verdict {
            SweepVerdict::Passed => &mut self.passed,
            SweepVerdict::NoEffect => &mut self.no_effect,
            SweepVerdict::Failed => &mut self.failed,
            SweepVerdict::Inconclusive => &mut self.inconclusive,
            SweepVerdict::Error => &mut self.error,
            SweepVerdict::Hung => &mut self.hung,
            SweepVerdict::Aborted => &mut self.aborted,
            SweepVerdict::Memory => &mut self.memory,
        }
    }

    pub(super) fn add(&mut self, outcome: &SweepOutcome) {
        self.runs += 1;
        *self.slot(outcome.verdict) += 1;
        self.nondeterministic += u64::from(!outcome.nondeterminism.is_empty());
    }
}

/// The runs of one scenario that have the same signature, inconclusive check or simulator error.
///
/// A test that fails in the same way during and outside faults is one failure. Its signature, seed and
/// text are then those of a run in which it failed outside a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DistinctFailure {
    pub scenario: String,
    pub file: String,
    pub verdict: SweepVerdict,
    pub kind: FindingKind,
    /// The name of the invariant or expectation, or the kind of simulator error.
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signature: Option<Signature>,
    pub runs: u64,
    /// The runs in which it occurred only during a fault. `runs` includes them.
    #[serde(default)]
    pub runs_during_fault: u64,
    pub first_seed: u64,
    /// True if `signature` differs from that of the default failure of the run with `first_seed`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_selection: bool,
    /// The trace hash of the run with `first_seed`, if it completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<String>,
    /// The sources of nondeterminism that the run with `first_seed` used.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nondeterminism: Vec<String>,
    #[serde(flatten)]
    pub selection: Selection,
    pub text: String,
}

/// The result of a sweep or a merge. It is the last line of the JSON output.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SweepSummary {
    /// The shard, as `I/N`.
    pub shard: String,
    /// The seed range of the whole sweep, as for `--seeds`. Empty for a merge of several ranges.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub seeds: String,
    pub planned: u64,
    pub ended: SweepEnding,
    pub wall_ms: u64,
    /// True if no scenario has a fault step and no faults were generated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_scheduled_faults: bool,
    #[serde(flatten)]
    pub counts: VerdictCounts,
    /// The stubs and skipped containers of all runs.
    #[serde(flatten)]
    pub containers: ReplacedContainers,
    /// The union of the scopes of all runs.
    #[serde(default, skip_serializing_if = "Scope::is_empty")]
    pub scope: Scope,
    /// Verdict counts per scenario [`label`].
    pub scenarios: BTreeMap<String, VerdictCounts>,
    /// The distinct failures, with those that occurred only during faults after the other failed
    /// checks, and simulator errors last.
    pub failures: Vec<DistinctFailure>,
    /// The saved findings and the new ones. Empty if none exist on disk and none were to be saved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<TrackedFinding>,
    /// The calls of a sweep with `--each-call`, with the verdict of each fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calls: Option<CallInventory>,
    /// The properties of all scenarios, worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub properties: Vec<PropertyTally>,
    /// Failed runs covered by `allow_failure`, per scenario [`label`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub allow_failure: BTreeMap<String, AllowedRuns>,
    /// Metric distributions, by scenario [`label`] and metric name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub distributions: BTreeMap<String, BTreeMap<String, MetricDistribution>>,
    #[serde(default)]
    pub replays: SampledReplays,
    /// The environment fingerprint of each scenario, by [`label`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fingerprints: BTreeMap<String, BTreeMap<String, String>>,
}

impl SweepSummary {
    /// Returns the substitutes and the scope, which follow the verdict in reports.
    pub fn verdict_suffix(&self) -> String {
        self.containers.verdict_suffix() + &self.scope.verdict_suffix()
    }

    /// Returns `Passed`, `Failed`, `Inconclusive` or `Error`. Unexpected failures take precedence
    /// over simulator errors, which take precedence over inconclusive runs.
    pub fn verdict(&self) -> SweepVerdict {
        let counts = &self.counts;
        let mut errors = SweepVerdict::ALL.into_iter().filter(|it| it.is_simulator_error());
        if self.has_failed() {
            SweepVerdict::Failed
        } else if errors.any(|it| counts.get(it) > 0) || !self.replays.diverged.is_empty() {
            SweepVerdict::Error
        } else if counts.inconclusive > 0
            || counts.runs == 0
            || self.coverage_gap().is_some()
            || self.ended == SweepEnding::Interrupted
        {
            SweepVerdict::Inconclusive
        } else {
            SweepVerdict::Passed
        }
    }

    /// Returns the number of runs of the scenario with this [`label`].
    pub fn runs_of(&self, label: &str) -> u64 {
        self.scenarios.get(label).map_or(0, |counts| counts.runs)
    }

    /// Returns true if any scenario [has failed](Self::has_scenario_failed).
    pub fn has_failed(&self) -> bool {
        self.scenarios.keys().any(|label| self.has_scenario_failed(label))
    }

    /// Returns true if a failure of a scenario is not covered by `allow_failure`, or permitted
    /// failures exceed their rate. With `--until-failure`, any failure counts.
    pub fn has_scenario_failed(&self, label: &str) -> bool {
        let failed = self.scenarios.get(label).map_or(0, |counts| counts.failed);
        let allowed = self.allow_failure.get(label).map_or(0, |allowed| allowed.runs);
        failed > allowed
            || (allowed > 0 && self.ended == SweepEnding::Failure)
            || self.fails_too_often(label)
    }

    /// Returns true if a failure is a finding that has a file.
    pub fn is_saved(&self, failure: &DistinctFailure) -> bool {
        self.findings.iter().any(|it| it.file.is_some() && it.is(failure))
    }

    /// Returns true if this is one of several shards.
    pub fn is_shard(&self) -> bool {
        self.shard != "0/1"
    }

    /// Returns true if runs are missing that may satisfy a property: this is one of several shards,
    /// or the sweep was interrupted or stopped at a failure. A time limit is a regular end.
    pub fn is_partial(&self) -> bool {
        self.is_shard() || matches!(self.ended, SweepEnding::Failure | SweepEnding::Interrupted)
    }

    /// Returns the reason why the sweep is inconclusive even if all checks of its runs passed.
    pub fn coverage_gap(&self) -> Option<String> {
        let count = self.properties.iter().filter(|one| one.is_never_satisfied()).count();
        let mut unstarted = self.scenarios.iter().filter(|(_, counts)| counts.runs == 0);
        match count {
            _ if self.counts.has_only_no_effect() => {
                Some("no fault had an effect in the runs that passed".to_owned())
            }
            _ if self.is_partial() => None,
            _ if let Some((label, _)) = unstarted.next().filter(|_| self.counts.runs > 0) => {
                Some(format!("{label} has no run"))
            }
            0 => None,
            1 => Some("1 check was never satisfied".to_owned()),
            _ => Some(format!("{count} checks were never satisfied")),
        }
    }

    /// Returns true if the scenario with this [`label`] exceeds its `allow_failure` rate.
    pub fn fails_too_often(&self, label: &str) -> bool {
        let passed = self.scenarios.get(label).map_or(0, |counts| counts.passed);
        self.allow_failure.get(label).is_some_and(|allowed| allowed.exceeds_allowance(passed))
    }
}

impl DistinctFailure {
    /// Returns true if it occurred only during faults.
    pub fn is_during_fault(&self) -> bool {
        self.signature.as_ref().is_some_and(|signature| signature.is_during_fault)
    }

    /// Returns the [`label`] of the failure's scenario.
    pub fn label(&self) -> String {
        label(&self.file, self.selection.variant.as_deref())
    }
}

/// The results of repeating a sample of a sweep's runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SampledReplays {
    /// Number of runs that were repeated.
    pub runs: u64,
    pub diverged: Vec<DivergedRun>,
}

/// A run that had another result when it was repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DivergedRun {
    pub file: String,
    pub seed: u64,
    #[serde(flatten)]
    pub selection: Selection,
    /// The verdict and trace hash of the first run: `passed with trace 7067f1ccfcf4a31b`.
    pub first: String,
    pub second: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sweep::SweepTally;

    fn verdict_of(counts: &[(SweepVerdict, u64)], ended: SweepEnding) -> SweepVerdict {
        let mut tally = SweepTally::default();
        for (verdict, count) in counts {
            for seed in 0..*count {
                let outcome = serde_json::json!({"scenario": "s", "file": "s", "seed": seed, "verdict": verdict, "wall_ms": 0});
                tally.add(&serde_json::from_value(outcome).unwrap());
            }
        }
        tally.summary("0/1".to_owned(), 10, ended, 0).verdict()
    }

    #[test]
    fn sweep_in_which_a_scenario_has_no_run_is_inconclusive() {
        let mut tally = SweepTally::new(["s", "other"].map(str::to_owned));
        let outcome = serde_json::json!({"scenario": "s", "file": "s", "seed": 0, "verdict": "passed", "wall_ms": 0});
        tally.add(&serde_json::from_value(outcome).unwrap());
        let summary = |shard: &str| tally.summary(shard.to_owned(), 10, SweepEnding::Time, 0);
        assert_eq!(summary("0/1").coverage_gap().unwrap(), "other has no run");
        assert_eq!(summary("0/1").verdict(), SweepVerdict::Inconclusive);
        assert_eq!(summary("0/2").verdict(), SweepVerdict::Passed);
    }

    #[test]
    fn sweep_verdict_is_that_of_its_most_severe_result() {
        use SweepVerdict::{Aborted, Failed, Hung, Inconclusive, Memory, Passed};
        let complete = SweepEnding::Complete;
        assert_eq!(
            verdict_of(&[(Passed, 3), (Failed, 1), (Hung, 1), (Inconclusive, 1)], complete),
            Failed
        );
        for verdict in [SweepVerdict::Error, Hung, Aborted, Memory] {
            assert_eq!(
                verdict_of(&[(Passed, 3), (verdict, 1), (Inconclusive, 1)], complete),
                SweepVerdict::Error
            );
        }
        assert_eq!(verdict_of(&[(Passed, 3), (Inconclusive, 1)], complete), Inconclusive);
        assert_eq!(verdict_of(&[(Passed, 3)], complete), Passed);
        assert_eq!(verdict_of(&[(Passed, 3)], SweepEnding::Time), Passed);
        assert_eq!(verdict_of(&[(Passed, 3)], SweepEnding::Interrupted), Inconclusive);
        assert_eq!(verdict_of(&[(Failed, 1)], SweepEnding::Interrupted), Failed);
        assert_eq!(verdict_of(&[], complete), Inconclusive, "a sweep without runs is inconclusive");
    }
}
