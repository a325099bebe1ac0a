//! Combines the outputs of a sweep's shards.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

use serde_json::Value;
use squall_record::Selection;
use squall_record::sweep::{
    FailureCounts, FindingStatus, SweepEnding, SweepOutcome, SweepSummary, SweepTally,
    TrackedFinding,
};
use squall_testbed::fingerprint;

use crate::SweepShard;

/// The runs and summaries of the shards that have been read so far.
#[derive(Debug, Default)]
pub struct ShardMerger {
    pub tally: SweepTally,
    /// Sorted by sweep and shard. If a shard ran twice, the more complete attempt comes first.
    summaries: Vec<(SweepShard, SweepSummary)>,
    /// The selections of each scenario, by label.
    selections: BTreeMap<String, BTreeSet<Selection>>,
}

impl ShardMerger {
    /// Adds one line of JSON, which is a run's outcome or a shard's summary.
    ///
    /// # Errors
    ///
    /// Fails if the line is neither.
    pub fn add_line(&mut self, line: &str) -> Result<(), Box<dyn Error>> {
        let mut value: Value = serde_json::from_str(line)?;
        if let Some(summary) = value.get_mut("summary") {
            let summary: SweepSummary = serde_json::from_value(summary.take())?;
            self.summaries.push((SweepShard::parse(&summary.shard, None)?, summary));
            self.summaries.sort_by_cached_key(|(shard, it)| (sweep_name(it), *shard, it.ended));
        } else {
            let outcome: SweepOutcome = serde_json::from_value(value)?;
            self.tally.merge(&outcome);
            self.selections
                .entry(outcome.label())
                .or_default()
                .insert(outcome.selection.for_sweep());
        }
        Ok(())
    }

    /// Returns the summary of all runs, and warnings about missing or inconsistent shards.
    pub fn summary(&self) -> (SweepSummary, Vec<String>) {
        let shards = || self.sweeps().flat_map(|sweep| sweep.chunk_by(|a, b| a.0 == b.0));
        let parts = || shards().map(|attempts| &attempts[0].1);
        let missing = self.missing();
        let ended = parts().map(|part| part.ended).max().filter(|_| missing.is_empty());
        let ended = ended.unwrap_or(SweepEnding::Interrupted);
        let planned = parts().map(|part| part.planned).fold(0, u64::saturating_add);
        let planned = planned.max(self.tally.counts().runs);
        let wall_ms = parts().map(|part| part.wall_ms).max().unwrap_or(0);
        let mut summary = self.tally.summary("0/1".to_owned(), planned, ended, wall_ms);
        if let [seeds] = Vec::from_iter(BTreeSet::from_iter(parts().map(|part| &part.seeds)))[..] {
            summary.seeds.clone_from(seeds);
        }
        summary.has_no_scheduled_faults =
            missing.is_empty() && parts().all(|part| part.has_no_scheduled_faults);
        for part in parts() {
            summary.replays.runs = summary.replays.runs.saturating_add(part.replays.runs);
            summary.replays.diverged.extend(part.replays.diverged.iter().cloned());
        }
        summary.findings = self.findings(&summary);
        let missing =
            missing.iter().map(|name| format!("{name} did not finish, or its output is missing"));
        let mixed = self.selections.iter().filter(|(_, selections)| selections.len() > 1);
        let mixed = mixed.map(|(label, _)| format!("the runs of {label} have different options"));
        let mut warnings = Vec::from_iter(missing.chain(mixed));
        warnings.extend(self.merge_fingerprints(&mut summary));
        (summary, warnings)
    }

    /// Returns the most severe status of each finding, given the failures of all shards in `summary`.
    fn findings(&self, summary: &SweepSummary) -> Vec<TrackedFinding> {
        let parts = self.summaries.iter().flat_map(|(_, part)| &part.findings);
        let mut all = Vec::from_iter(parts.cloned());
        for finding in &mut all {
            // The shard that had the failure may not have written its summary.
            if let Some(failure) = summary.failures.iter().find(|failure| finding.is(failure)) {
                finding.status = finding.status.min(FindingStatus::Ongoing);
                finding.now = FailureCounts {
                    failed: failure.runs,
                    runs: summary.runs_of(&finding.scenario),
                };
                finding.reason = None;
            }
        }
        all.sort_by_key(|finding| (finding.status, finding.file.is_none()));
        let mut seen = BTreeSet::new();
        all.retain(|it| seen.insert((it.scenario.clone(), it.signature.clone())));
        all
    }

    /// Adds the first fingerprint of each scenario to `summary`, and describes those that differ.
    fn merge_fingerprints(&self, summary: &mut SweepSummary) -> Vec<String> {
        let (mut first, mut warnings) = (BTreeMap::new(), Vec::new());
        for (shard, part) in &self.summaries {
            for (label, actual) in &part.fingerprints {
                let (other, expected) = *first.entry(label).or_insert((shard, actual));
                summary.fingerprints.insert(label.clone(), expected.clone());
                let differences = fingerprint::differences(expected, actual).join("\n    ");
                let attempt = if other == shard { "another attempt of " } else { "" };
                if !differences.is_empty() {
                    warnings.push(format!(
                        "shard {shard} ran {label} in another environment than {attempt}shard {other}:\n    {differences}"
                    ));
                }
            }
        }
        warnings
    }

    /// Returns the summaries of each sweep.
    fn sweeps(&self) -> impl Iterator<Item = &[(SweepShard, SweepSummary)]> {
        self.summaries.chunk_by(|a, b| sweep_name(&a.1) == sweep_name(&b.1))
    }

    /// Returns the names of the shards that have no summary.
    fn missing(&self) -> Vec<String> {
        if self.summaries.is_empty() {
            return vec!["the sweep".to_owned()];
        }
        let (has_several, mut missing) = (self.sweeps().count() > 1, Vec::new());
        for sweep in self.sweeps() {
            let total = sweep.iter().map(|(shard, _)| shard.total()).max().unwrap_or(0);
            let present = BTreeSet::from_iter(sweep.iter().map(|(shard, _)| shard.to_string()));
            let suffix = if has_several {
                format!(" of {}", sweep_name(&sweep[0].1))
            } else {
                String::new()
            };
            let all = (0..total).map(|index| format!("{index}/{total}"));
            let absent = all.filter(|name| !present.contains(name));
            missing.extend(absent.map(|name| format!("shard {name}{suffix}")));
        }
        missing
    }
}

/// Identifies the sweep of a shard by its scenarios and seeds, which determine the runs of `I/N`.
fn sweep_name(summary: &SweepSummary) -> String {
    let labels = Vec::from_iter(summary.fingerprints.keys().map(String::as_str)).join(", ");
    format!("{labels} with seeds {}", summary.seeds)
}
