//! Aggregates runs into per-scenario counts and the first seed of each distinct failure.
//!
//! Used both for a single sweep and for merging shards.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    AllowedRuns, DistinctFailure, FindingKind, MetricDistribution, PropertyTally, SampledReplays,
    SweepEnding, SweepOutcome, SweepSummary, SweepVerdict, VerdictCounts,
};
use crate::{ReplacedContainers, Scope, Selection};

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
    /// By scenario label.
    scopes: BTreeMap<String, Scope>,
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
        let label = outcome.label();
        self.scopes.entry(label.clone()).or_default().extend(&outcome.scope);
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
            scope: Scope::narrowest(self.scopes.values()),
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
