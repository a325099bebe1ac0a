//! Combines the outputs of a sweep's shards.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::Selection;
use squall_record::sweep::{
    FailureCounts, FindingStatus, SweepEnding, SweepSummary, SweepTally, SweepVerdict,
    TrackedFinding,
};
use squall_stored::SweepLine;
use squall_testbed::fingerprint;

use crate::{GridError, SeedRange, SweepShard};

/// The runs and summaries of the shards that have been read so far.
#[derive(Debug, Default)]
pub struct ShardMerger {
    pub tally: SweepTally,
    /// Sorted by sweep and shard. If a shard ran twice, the more complete attempt comes first.
    summaries: Vec<(SweepShard, SweepSummary)>,
    /// The selections of each scenario, by label.
    selections: BTreeMap<String, BTreeSet<Selection>>,
    current_file: FileContents,
    /// The files that lack runs.
    truncated_files: BTreeSet<String>,
    /// The label and seed of the runs that the current file has after its last summary.
    pending_runs: BTreeSet<(String, u64)>,
    /// The runs that a summary follows in their file.
    summarized_runs: BTreeSet<(String, u64)>,
    /// The runs that no summary follows in their file.
    unsummarized_runs: BTreeSet<(String, u64)>,
}

impl ShardMerger {
    /// Adds a run's outcome or a shard's summary.
    ///
    /// # Errors
    ///
    /// Fails if a summary names an invalid shard.
    pub fn add_line(&mut self, line: SweepLine) -> Result<(), GridError> {
        match line {
            SweepLine::Summary(summary) => {
                let shard = SweepShard::parse(&summary.shard, None)?;
                self.summarized_runs.append(&mut self.pending_runs);
                self.current_file.summaries.push((shard, (*summary).clone()));
                self.summaries.push((shard, *summary));
                self.summaries.sort_by_cached_key(|(shard, it)| (sweep_name(it), *shard, it.ended));
            }
            SweepLine::Run(outcome) => {
                self.tally.merge(&outcome);
                let runs =
                    self.current_file.runs.entry((outcome.label(), outcome.verdict)).or_default();
                runs.insert((outcome.seed, outcome.selection.clone()));
                self.pending_runs.insert((outcome.label(), outcome.seed));
                let selections = self.selections.entry(outcome.label()).or_default();
                selections.insert(outcome.selection.for_sweep());
            }
        }
        Ok(())
    }

    /// Ends the file whose lines were added. Warnings refer to it as `name`.
    pub fn end_file(&mut self, name: &str) {
        if std::mem::take(&mut self.current_file).lacks_runs() {
            self.truncated_files.insert(name.to_owned());
        }
        self.unsummarized_runs.append(&mut self.pending_runs);
    }

    /// Returns the summary of all runs, and warnings about missing or inconsistent shards.
    pub fn summary(&self) -> (SweepSummary, Vec<String>) {
        let shards = || self.sweeps().flat_map(|sweep| sweep.chunk_by(|a, b| a.0 == b.0));
        let parts = || shards().map(|attempts| &attempts[0].1);
        let missing = self.missing().into_iter();
        let missing = missing.map(|it| format!("{it} did not finish, or its output is missing"));
        let mixed = self.selections.iter().filter(|(_, selections)| selections.len() > 1);
        let mixed = mixed.map(|(label, _)| format!("the runs of {label} have different options"));
        let mut warnings = Vec::from_iter(missing.chain(mixed));
        let is_complete = warnings.is_empty();
        let ended = parts().map(|part| part.ended).max().filter(|_| is_complete);
        let ended = ended.unwrap_or(SweepEnding::Interrupted);
        let planned = parts().map(|part| part.planned).fold(0, u64::saturating_add);
        let planned = planned.max(self.tally.counts().runs);
        let wall_ms = parts().map(|part| part.wall_ms).max().unwrap_or(0);
        let mut summary = self.tally.summary("0/1".to_owned(), planned, ended, wall_ms);
        // A failed trial of a saved finding can have a seed outside the range.
        if !summary.has_failed() {
            for name in &self.truncated_files {
                summary.ended = SweepEnding::Interrupted;
                warnings.push(format!("{name} lacks runs; pass the whole output of each shard"));
            }
        }
        if let [seeds] = Vec::from_iter(BTreeSet::from_iter(parts().map(|part| &part.seeds)))[..] {
            summary.seeds.clone_from(seeds);
        }
        summary.has_no_scheduled_faults =
            is_complete && parts().all(|part| part.has_no_scheduled_faults);
        for part in parts() {
            summary.replays.runs = summary.replays.runs.saturating_add(part.replays.runs);
            summary.replays.diverged.extend(part.replays.diverged.iter().cloned());
        }
        summary.findings = self.findings(&summary);
        warnings.extend(self.merge_fingerprints(&mut summary));
        (summary, warnings)
    }

    /// Returns the most severe status of each finding, given the failures of all shards in `summary`.
    fn findings(&self, summary: &SweepSummary) -> Vec<TrackedFinding> {
        let parts = self.summaries.iter().flat_map(|(_, part)| &part.findings);
        let mut all = Vec::from_iter(parts.cloned());
        for finding in &mut all {
            self.tally.count_if_known(finding);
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
        // A shard's unsaved finding may have been saved by another.
        let mut files = BTreeSet::new();
        let mut signatures = BTreeSet::new();
        all.retain(|it| {
            let is_first = signatures.insert((it.scenario.clone(), it.signature.clone()));
            it.file.clone().map_or(is_first, |file| files.insert(file))
        });
        all
    }

    /// Adds the first fingerprint of each scenario to `summary`, and describes those that differ.
    fn merge_fingerprints(&self, summary: &mut SweepSummary) -> Vec<String> {
        let mut first = BTreeMap::new();
        let mut warnings = Vec::new();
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
        let has_several = self.sweeps().count() > 1;
        let mut missing = Vec::new();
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
        let run = self.unsummarized_runs.difference(&self.summarized_runs).next();
        if let Some((label, seed)) = run.filter(|_| missing.is_empty()) {
            missing.push(format!("the sweep that ran {label} with seed {seed}"));
        }
        missing
    }
}

#[derive(Debug, Default)]
struct FileContents {
    /// The seed and selection of each run, by label and verdict.
    runs: BTreeMap<(String, SweepVerdict), BTreeSet<(u64, Selection)>>,
    summaries: Vec<(SweepShard, SweepSummary)>,
}

impl FileContents {
    /// Returns true if the summaries of a sweep count more runs than the file has for its seeds.
    fn lacks_runs(&self) -> bool {
        let mut expected: BTreeMap<_, BTreeMap<SweepShard, u64>> = BTreeMap::new();
        for (shard, part) in &self.summaries {
            for (label, counts) in &part.scenarios {
                for verdict in SweepVerdict::ALL {
                    // Only shards with the same total are disjoint. Their attempts are not.
                    let sweep = (sweep_name(part), shard.total());
                    let shards = expected.entry((sweep, &part.seeds, (label.clone(), verdict)));
                    let count = shards.or_default().entry(*shard).or_default();
                    *count = counts.get(verdict).max(*count);
                }
            }
        }
        expected.into_iter().any(|((_, seeds, key), shards)| {
            let seeds = seeds.parse().map_or(0..=u64::MAX, SeedRange::range);
            let runs = self.runs.get(&key).into_iter().flatten();
            let count = runs.filter(|(seed, _)| seeds.contains(seed)).count() as u64;
            count < shards.into_values().fold(0, u64::saturating_add)
        })
    }
}

/// Identifies the sweep of a shard by its scenarios and seeds, which determine the runs of `I/N`.
fn sweep_name(summary: &SweepSummary) -> String {
    let labels = Vec::from_iter(summary.fingerprints.keys().map(String::as_str)).join(", ");
    format!("{labels} with seeds {}", summary.seeds)
}
