//! What came of many runs: counts for each scenario, and the first seed of each distinct failure.
//!
//! One machine's sweep and the merged outputs of many go through the same code.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::allowance::AllowedRuns;
use super::distribution::FigureDistribution;
use super::outcome::{FindingKind, SweepOutcome, SweepVerdict, label};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SweepEnding {
    Complete,
    /// `--time` was over.
    Time,
    /// `--until-failure` had found one.
    Failure,
    Interrupted,
}

/// How many runs had which verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerdictCounts {
    pub runs: u64,
    pub passed: u64,
    pub failed: u64,
    pub unknown: u64,
    pub broken: u64,
    /// Those without a result in their time.
    pub hung: u64,
    pub aborted: u64,
    /// Those that wanted too much memory.
    pub memory: u64,
}

impl VerdictCounts {
    pub fn of(&self, verdict: SweepVerdict) -> u64 {
        let mut counts = *self;
        *counts.slot(verdict)
    }

    fn slot(&mut self, verdict: SweepVerdict) -> &mut u64 {
        match verdict {
            SweepVerdict::Passed => &mut self.passed,
            SweepVerdict::Failed => &mut self.failed,
            SweepVerdict::Unknown => &mut self.unknown,
            SweepVerdict::Broken => &mut self.broken,
            SweepVerdict::Hung => &mut self.hung,
            SweepVerdict::Aborted => &mut self.aborted,
            SweepVerdict::Memory => &mut self.memory,
        }
    }

    fn add(&mut self, verdict: SweepVerdict) {
        self.runs += 1;
        *self.slot(verdict) += 1;
    }
}

/// All runs of a scenario that show the same against it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DistinctFailure {
    pub scenario: String,
    pub file: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    pub verdict: SweepVerdict,
    pub kind: FindingKind,
    /// The name of the invariant or expectation, or how the testbed broke.
    pub name: String,
    pub runs: u64,
    pub first_seed: u64,
    /// Whether the seed drew the faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub explored: bool,
    pub text: String,
}

/// What a sweep came to. The last line of its output, and what merging gives.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SweepSummary {
    /// Which part of the sweep this is: `I/N`.
    pub shard: String,
    pub planned: u64,
    pub ended: SweepEnding,
    pub wall_ms: u64,
    #[serde(flatten)]
    pub counts: VerdictCounts,
    /// For each scenario, by its [`label`].
    pub scenarios: BTreeMap<String, VerdictCounts>,
    /// Each distinct failure; those of the testbed last.
    pub failures: Vec<DistinctFailure>,
    /// For each scenario, by its [`label`], those of its failed runs that it knows of.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub may_fail: BTreeMap<String, AllowedRuns>,
    /// For each scenario, by its [`label`], what its runs measured, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub distributions: BTreeMap<String, BTreeMap<String, FigureDistribution>>,
}

impl SweepSummary {
    /// Whether a run has failed in a way that its scenario does not know of, or too many have in the known way. Whoever looked
    /// for the first failure has found one in any case.
    pub fn has_failed(&self) -> bool {
        let known: u64 = self.may_fail.values().map(|known| known.runs).sum();
        self.counts.failed > known
            || (known > 0 && self.ended == SweepEnding::Failure)
            || self.may_fail.keys().any(|label| self.fails_too_often(label))
    }

    /// Whether the known failure of the scenario with this [`label`] is more frequent than it may be.
    pub fn fails_too_often(&self, label: &str) -> bool {
        let passed = self.scenarios.get(label).map_or(0, |counts| counts.passed);
        self.may_fail.get(label).is_some_and(|known| known.are_too_many(passed))
    }
}

/// What identifies a distinct failure. The kind of verdict first, so that failures of the testbed
/// come last.
type Key = (SweepVerdict, String, bool, FindingKind, String);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SweepRunKey {
    pub file: String,
    pub variant: Option<String>,
    /// Whether the seed drew the faults.
    pub explored: bool,
    pub seed: u64,
}

#[derive(Clone, Debug, Default)]
pub struct SweepTally {
    counts: VerdictCounts,
    scenarios: BTreeMap<String, VerdictCounts>,
    failures: BTreeMap<Key, DistinctFailure>,
    may_fail: BTreeMap<String, AllowedRuns>,
    /// By scenario and figure: a number for each run.
    figures: BTreeMap<String, BTreeMap<String, Vec<f64>>>,
    seen: BTreeSet<String>,
    hashes: BTreeMap<SweepRunKey, String>,
    not_repeated: BTreeMap<SweepRunKey, (String, String)>,
}

impl SweepTally {
    /// A tally that knows these scenarios, by their labels, before they have runs.
    pub fn new(labels: impl IntoIterator<Item = String>) -> Self {
        Self {
            scenarios: labels.into_iter().map(|label| (label, VerdictCounts::default())).collect(),
            ..Self::default()
        }
    }

    pub fn add(&mut self, outcome: &SweepOutcome) {
        self.counts.add(outcome.verdict);
        let label = label(&outcome.file, outcome.variant.as_deref());
        self.scenarios.entry(label.clone()).or_default().add(outcome.verdict);
        if let Some(allowance) = outcome.may_fail.clone() {
            let none = AllowedRuns { runs: 0, allowance };
            self.may_fail.entry(label.clone()).or_insert(none).runs += 1;
        }
        if !outcome.figures.is_empty() {
            let figures = self.figures.entry(label.clone()).or_default();
            for (name, value) in &outcome.figures {
                figures.entry(name.clone()).or_default().push(*value);
            }
        }
        for finding in &outcome.findings {
            let key = (
                outcome.verdict,
                label.clone(),
                outcome.explored,
                finding.kind,
                finding.name.clone(),
            );
            let failure = self.failures.entry(key).or_insert_with(|| DistinctFailure {
                scenario: outcome.scenario.clone(),
                file: outcome.file.clone(),
                variant: outcome.variant.clone(),
                verdict: outcome.verdict,
                kind: finding.kind,
                name: finding.name.clone(),
                runs: 0,
                first_seed: outcome.seed,
                explored: outcome.explored,
                text: finding.text.clone(),
            });
            failure.runs += 1;
            if outcome.seed < failure.first_seed {
                failure.first_seed = outcome.seed;
                failure.text.clone_from(&finding.text);
            }
        }
    }

    /// Counts a run from somewhere else, unless the very same was counted before: shards may
    /// overlap, and a pod may have been started twice.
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
                variant: outcome.variant.clone(),
                explored: outcome.explored,
                seed: outcome.seed,
            };
            let first = self.hashes.entry(run.clone()).or_insert_with(|| hash.clone());
            if first != hash {
                self.not_repeated.insert(run, (first.clone(), hash.clone()));
            }
        }
    }

    pub fn counts(&self) -> &VerdictCounts {
        &self.counts
    }

    /// Runs that were merged from two places and had two traces, with the hashes. Not the same build,
    /// not the same files, or a leak in the simulation.
    pub fn not_repeated(&self) -> impl Iterator<Item = (&SweepRunKey, &str, &str)> {
        let runs = self.not_repeated.iter();
        runs.map(|(run, (a, b))| (run, a.as_str(), b.as_str()))
    }

    fn distributions(&self) -> BTreeMap<String, BTreeMap<String, FigureDistribution>> {
        let scenarios = self.figures.iter().map(|(label, figures)| {
            let figures = figures
                .iter()
                .filter_map(|(name, values)| Some((name.clone(), FigureDistribution::of(values)?)));
            (label.clone(), figures.collect())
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
        SweepSummary {
            shard,
            planned,
            ended,
            wall_ms,
            counts: self.counts,
            scenarios: self.scenarios.clone(),
            failures: self.failures.values().cloned().collect(),
            may_fail: self.may_fail.clone(),
            distributions: self.distributions(),
        }
    }
}
