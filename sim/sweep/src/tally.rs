//! Aggregates runs into per-scenario counts and the first seed of each distinct failure.
//!
//! Used both for a single sweep and for merging shards.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use squall_record::ReplacedContainers;
use squall_testbed::Selection;

use crate::allowance::AllowedRuns;
use crate::distribution::MetricDistribution;
use crate::grid::SweepShard;
use crate::outcome::{FindingKind, SweepOutcome, SweepVerdict, label};
use crate::property::PropertyTally;
use crate::replay::SampledReplays;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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

    fn add(&mut self, outcome: &SweepOutcome) {
        self.runs += 1;
        *self.slot(outcome.verdict) += 1;
        self.nondeterministic += u64::from(!outcome.nondeterminism.is_empty());
    }
}

/// The runs of one scenario that have the same failed check, inconclusive check or simulator error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DistinctFailure {
    pub scenario: String,
    pub file: String,
    pub verdict: SweepVerdict,
    pub kind: FindingKind,
    /// The name of the invariant or expectation, or the kind of simulator error.
    pub name: String,
    pub runs: u64,
    pub first_seed: u64,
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
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SweepSummary {
    /// The shard, as `I/N`.
    pub shard: String,
    pub planned: u64,
    pub ended: SweepEnding,
    pub wall_ms: u64,
    #[serde(flatten)]
    pub counts: VerdictCounts,
    /// The stubs and skipped containers of all runs.
    #[serde(flatten)]
    pub containers: ReplacedContainers,
    /// Verdict counts per scenario [`label`].
    pub scenarios: BTreeMap<String, VerdictCounts>,
    /// The distinct failures, with simulator errors last.
    pub failures: Vec<DistinctFailure>,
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
    /// Returns true if a failure is not covered by `allow_failure`, or permitted failures exceed
    /// their rate. With `--until-failure`, any failure counts.
    pub fn has_failed(&self) -> bool {
        let known: u64 = self.allow_failure.values().map(|known| known.runs).sum();
        self.counts.failed > known
            || (known > 0 && self.ended == SweepEnding::Failure)
            || self.allow_failure.keys().any(|label| self.fails_too_often(label))
    }

    /// Returns true if this is one of several shards.
    pub fn is_shard(&self) -> bool {
        SweepShard::parse(&self.shard, None).is_ok_and(|shard| shard.total() > 1)
    }

    /// Returns true if runs are missing that may satisfy a property: this is one of several shards,
    /// or the sweep was interrupted or stopped at a failure. A time limit is a regular end.
    pub fn is_partial(&self) -> bool {
        self.is_shard() || matches!(self.ended, SweepEnding::Failure | SweepEnding::Interrupted)
    }

    /// Returns the reason why the sweep is inconclusive even if all checks of its runs passed.
    pub fn coverage_gap(&self) -> Option<String> {
        let count = self.properties.iter().filter(|one| one.is_never_satisfied()).count();
        match count {
            _ if self.counts.has_only_no_effect() => {
                Some("no fault had an effect in the runs that passed".to_owned())
            }
            _ if self.is_partial() => None,
            0 => None,
            1 => Some("1 property was never satisfied".to_owned()),
            _ => Some(format!("{count} properties were never satisfied")),
        }
    }

    /// Returns true if the scenario with this [`label`] exceeds its `allow_failure` rate.
    pub fn fails_too_often(&self, label: &str) -> bool {
        let passed = self.scenarios.get(label).map_or(0, |counts| counts.passed);
        self.allow_failure.get(label).is_some_and(|known| known.exceeds_allowance(passed))
    }
}

/// Identifies a distinct failure. The verdict comes first so that simulator errors sort last.
type Key = (SweepVerdict, String, Selection, FindingKind, String);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SweepRunKey {
    pub file: String,
    pub selection: Selection,
    pub seed: u64,
}

#[derive(Clone, Debug, Default)]
pub struct SweepTally {
    counts: VerdictCounts,
    containers: ReplacedContainers,
    scenarios: BTreeMap<String, VerdictCounts>,
    failures: BTreeMap<Key, DistinctFailure>,
    /// By scenario label and property name.
    properties: BTreeMap<(String, String), PropertyTally>,
    allow_failure: BTreeMap<String, AllowedRuns>,
    /// One value per run, by scenario and metric name.
    metrics: BTreeMap<String, BTreeMap<String, Vec<f64>>>,
    seen: BTreeSet<String>,
    hashes: BTreeMap<SweepRunKey, String>,
    trace_mismatches: BTreeMap<SweepRunKey, (String, String)>,
}

impl SweepTally {
    /// Creates a tally with zero counts for these scenario labels.
    pub fn new(labels: impl IntoIterator<Item = String>) -> Self {
        Self {
            scenarios: labels.into_iter().map(|label| (label, VerdictCounts::default())).collect(),
            ..Self::default()
        }
    }

    pub fn add(&mut self, outcome: &SweepOutcome) {
        self.counts.add(outcome);
        self.containers.extend(&outcome.containers);
        let label = label(&outcome.file, outcome.selection.variant.as_deref());
        self.scenarios.entry(label.clone()).or_default().add(outcome);
        if let Some(allowance) = outcome.allow_failure.clone() {
            let none = AllowedRuns { runs: 0, allowance };
            self.allow_failure.entry(label.clone()).or_insert(none).runs += 1;
        }
        if !outcome.metrics.is_empty() {
            let metrics = self.metrics.entry(label.clone()).or_default();
            for (name, value) in &outcome.metrics {
                metrics.entry(name.clone()).or_default().push(*value);
            }
        }
        for (name, property) in &outcome.properties {
            let tally = self.properties.entry((label.clone(), name.clone()));
            tally
                .or_insert_with(|| PropertyTally::new(outcome, name, property.kind))
                .add(outcome, property);
        }
        // A run can have several findings with one name, such as two steps that failed.
        let mut seen = BTreeSet::new();
        for finding in outcome.findings.iter().filter(|it| seen.insert((it.kind, &it.name))) {
            let key = (
                outcome.verdict,
                label.clone(),
                outcome.selection.clone(),
                finding.kind,
                finding.name.clone(),
            );
            let failure = self.failures.entry(key).or_insert_with(|| DistinctFailure {
                scenario: outcome.scenario.clone(),
                file: outcome.file.clone(),
                verdict: outcome.verdict,
                kind: finding.kind,
                name: finding.name.clone(),
                runs: 0,
                first_seed: outcome.seed,
                trace_hash: outcome.trace_hash.clone(),
                nondeterminism: outcome.nondeterminism.clone(),
                selection: outcome.selection.clone(),
                text: finding.text.clone(),
            });
            failure.runs += 1;
            if outcome.seed < failure.first_seed {
                failure.first_seed = outcome.seed;
                failure.trace_hash.clone_from(&outcome.trace_hash);
                failure.nondeterminism.clone_from(&outcome.nondeterminism);
                failure.text.clone_from(&finding.text);
            }
        }
    }

    /// Adds an outcome from another shard, ignoring exact duplicates: shards may overlap, and a pod
    /// may have run twice.
    pub fn merge(&mut self, outcome: &SweepOutcome) {
        let same = SweepOutcome { wall_ms: 0, ..outcome.clone() };
        let text = serde_json::to_string(&same).unwrap_or_default();
        if !self.seen.insert(text) {
            return;
        }
        self.add(outcome);
        if let Some(hash) = &outcome.trace_hash {
            let run = SweepRunKey {
                file: outcome.file.clone(),
                selection: outcome.selection.clone(),
                seed: outcome.seed,
            };
            let first = self.hashes.entry(run.clone()).or_insert_with(|| hash.clone());
            if first != hash {
                self.trace_mismatches.insert(run, (first.clone(), hash.clone()));
            }
        }
    }

    pub fn counts(&self) -> &VerdictCounts {
        &self.counts
    }

    /// Returns the merged runs that appeared with two different trace hashes. The cause is a
    /// different build, different files, or nondeterminism in the simulation.
    pub fn trace_mismatches(&self) -> impl Iterator<Item = (&SweepRunKey, &str, &str)> {
        let runs = self.trace_mismatches.iter();
        runs.map(|(run, (a, b))| (run, a.as_str(), b.as_str()))
    }

    fn distributions(&self) -> BTreeMap<String, BTreeMap<String, MetricDistribution>> {
        let scenarios = self.metrics.iter().map(|(label, metrics)| {
            let metrics = metrics.iter().filter_map(|(name, values)| {
                Some((name.clone(), MetricDistribution::from_values(values)?))
            });
            (label.clone(), metrics.collect())
        });
        scenarios.collect()
    }

    pub fn summary(
        &self,
        shard: String,
        planned: u64,
        ended: SweepEnding,
        wall_ms: u64,
    ) -> SweepSummary {
        let mut properties: Vec<PropertyTally> = self.properties.values().cloned().collect();
        properties.sort_by_key(PropertyTally::severity);
        SweepSummary {
            shard,
            planned,
            ended,
            wall_ms,
            counts: self.counts,
            containers: self.containers.clone(),
            scenarios: self.scenarios.clone(),
            failures: self.failures.values().cloned().collect(),
            properties,
            allow_failure: self.allow_failure.clone(),
            distributions: self.distributions(),
            replays: SampledReplays::default(),
            fingerprints: BTreeMap::new(),
        }
    }
}
