//! Aggregates runs into per-scenario counts and the first seed of each distinct failure.
//!
//! Used both for a single sweep and for merging shards.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    AllowedRuns, DistinctFailure, FindingKind, FindingStatus, MetricDistribution, PropertyTally,
    SampledReplays, SweepEnding, SweepOutcome, SweepSummary, SweepVerdict, TrackedFinding,
    VerdictCounts,
};
use crate::signature::pattern;
use crate::{ReplacedContainers, Scope, Selection, Signature};

/// Identifies the failures that differ only in their messages. The last parts are the name and the
/// signature's class. The verdict comes first so that simulator errors sort last.
type Key = (SweepVerdict, String, Selection, FindingKind, String, Option<String>);

/// The number of a run, and one of its failures.
type Occurrence = (u64, DistinctFailure);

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
    failures: BTreeMap<Key, Vec<Occurrence>>,
    /// By scenario label and property name.
    properties: BTreeMap<(String, String), PropertyTally>,
    allow_failure: BTreeMap<String, AllowedRuns>,
    /// The number of runs with each accepted finding, by its file.
    accepted: BTreeMap<String, u64>,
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

    /// Returns true if every signature of a run has occurred in its scenario, during a fault or not.
    pub fn has_failures_of(&self, outcome: &SweepOutcome) -> bool {
        let label = outcome.label();
        outcome.findings.iter().filter_map(|it| it.signature.as_ref()).all(|signature| {
            let failures = self.failures.values().flatten().filter(|(_, it)| it.label() == label);
            let mut seen = failures.filter_map(|(_, it)| it.signature.as_ref());
            seen.any(|it| it.preserves(signature))
        })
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
        for file in &outcome.accepted {
            *self.accepted.entry(file.clone()).or_default() += 1;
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

        for finding in &outcome.findings {
            let key = (
                outcome.verdict,
                label.clone(),
                outcome.selection.for_sweep(),
                finding.kind,
                finding.name.clone(),
                finding.signature.as_ref().map(|it| it.class.clone()),
            );
            let failure = DistinctFailure {
                scenario: outcome.scenario.clone(),
                file: outcome.file.clone(),
                verdict: outcome.verdict,
                kind: finding.kind,
                name: finding.name.clone(),
                signature: finding.signature.clone(),
                runs: 1,
                runs_during_fault: 0,
                first_seed: outcome.seed,
                needs_selection: finding.signature != outcome.findings[0].signature,
                trace_hash: outcome.trace_hash.clone(),
                nondeterminism: outcome.nondeterminism.clone(),
                selection: outcome.selection.clone(),
                text: finding.text.clone(),
            };
            self.failures.entry(key).or_default().push((self.counts.runs, failure));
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

    /// Sets the counts of a finding, if it is accepted.
    pub fn count_if_known(&self, finding: &mut TrackedFinding) {
        if finding.status == FindingStatus::Known {
            let failed = finding.file.as_ref().and_then(|file| self.accepted.get(file));
            finding.now.failed = failed.copied().unwrap_or(0);
            finding.now.runs = self.scenarios.get(&finding.scenario).map_or(0, |it| it.runs);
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
        let mut failures = Vec::from_iter(self.failures.values().flat_map(|all| distinct(all)));
        failures.sort_by_key(|failure| (failure.verdict, failure.is_during_fault()));
        let mut scope = Scope::narrowest(self.scopes.values());
        // What the other runs have verified may be what one has violated.
        scope.verified.take_if(|_| self.counts.not_passed() > 0);
        SweepSummary {
            shard,
            seeds: String::new(),
            planned,
            ended,
            wall_ms,
            has_no_scheduled_faults: false,
            counts: self.counts,
            containers: self.containers.clone(),
            scope,
            scenarios: self.scenarios.clone(),
            failures,
            findings: Vec::new(),
            calls: None,
            properties,
            allow_failure: self.allow_failure.clone(),
            distributions: self.distributions(),
            replays: SampledReplays::default(),
            fingerprints: BTreeMap::new(),
        }
    }
}

/// Groups the failures that have one [`Key`] by their generalized patterns.
fn distinct(all: &[Occurrence]) -> Vec<DistinctFailure> {
    let signatures = all.iter().map(|(_, failure)| failure.signature.as_ref());
    let patterns = Vec::from_iter(signatures.map(|it| it.map_or("", |it| it.pattern.as_str())));
    let mut groups: BTreeMap<String, Vec<&Occurrence>> = BTreeMap::new();
    for (pattern, occurrence) in pattern::generalize(&patterns).into_iter().zip(all) {
        groups.entry(pattern).or_default().push(occurrence);
    }
    let failures = groups.into_iter().filter_map(|(pattern, group)| {
        let (_, first) =
            group.iter().min_by_key(|(_, it)| (it.is_during_fault(), it.first_seed))?;
        // A run can have a failure several times.
        let outside = group.iter().filter(|(_, it)| !it.is_during_fault());
        let runs_outside = BTreeSet::from_iter(outside.map(|(run, _)| *run)).len() as u64;
        let runs = BTreeSet::from_iter(group.iter().map(|(run, _)| *run)).len() as u64;
        let signature = first.signature.clone().map(|it| Signature { pattern, ..it });
        Some(DistinctFailure {
            needs_selection: first.needs_selection || signature != first.signature,
            signature,
            runs,
            runs_during_fault: runs - runs_outside,
            ..first.clone()
        })
    });
    failures.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn failures_outside_faults_rank_first_and_include_the_same_failure_during_faults() {
        let mut tally = SweepTally::default();
        for (seed, name, is_during) in [(0, "a", true), (1, "b", true), (2, "b", false)] {
            let signature = json!({"check": {"what": name}, "is_during_fault": is_during});
            let finding =
                json!({"kind": "property", "name": name, "text": "", "signature": signature});
            let outcome = json!({"scenario": "s", "file": "s", "seed": seed, "verdict": "failed", "wall_ms": 0, "findings": [finding]});
            tally.add(&serde_json::from_value(outcome).unwrap());
        }
        let failures = tally.summary("0/1".to_owned(), 3, SweepEnding::Complete, 0).failures;
        let rows =
            failures.iter().map(|it| (&*it.name, it.first_seed, it.runs, it.runs_during_fault));
        assert_eq!(Vec::from_iter(rows), [("b", 2, 2, 1), ("a", 0, 1, 1)]);
    }
}
