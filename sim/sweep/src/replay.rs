//! Selects the runs that a sweep repeats to detect nondeterminism, and compares the results.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use squall_record::sweep::{DivergedRun, SampledReplays, SweepOutcome, SweepVerdict};

use crate::seeds::{self, SeedPool};
use crate::{Stop, SweepRun, SweepScenario};

/// The number of the first repeated run. It exceeds that of any run in a sweep.
pub(crate) const FIRST_NUMBER: u128 = 1 << 100;

/// The number of runs of a scenario from which at least one is sampled.
const RUNS_MIN: u64 = 10;

/// Maximum size of a sample.
const SAMPLE_MAX: usize = 10_000;

/// A sample of a sweep's runs. It depends only on the outcomes and their order.
#[derive(Debug)]
pub struct ReplaySample {
    fraction: f64,
    /// By scenario file.
    counts: BTreeMap<String, SampleCounts>,
    runs: Vec<SweepOutcome>,
}

#[derive(Debug, Default)]
struct SampleCounts {
    completed: u64,
    sampled: u64,
    has_failure: bool,
}

impl ReplaySample {
    /// Creates a sample of this fraction of each scenario's runs, plus its first failed run. The
    /// sample is empty if `fraction` is zero.
    pub fn new(fraction: f64) -> Self {
        Self { fraction, counts: BTreeMap::new(), runs: Vec::new() }
    }

    /// Considers the next outcome of the sweep.
    pub fn add(&mut self, outcome: &SweepOutcome) {
        if self.fraction <= 0.0 || outcome.trace_hash.is_none() || self.runs.len() == SAMPLE_MAX {
            return;
        }
        let counts = self.counts.entry(outcome.file.clone()).or_default();
        counts.completed += 1;
        let minimum = u64::from(counts.completed >= RUNS_MIN);
        let target = ((counts.completed as f64 * self.fraction) as u64).max(minimum);
        let is_first_failure = outcome.verdict == SweepVerdict::Failed && !counts.has_failure;
        counts.has_failure |= is_first_failure;
        if is_first_failure || counts.sampled < target {
            counts.sampled += 1;
            self.runs.push(outcome.clone());
        }
    }

    pub fn runs(&self) -> &[SweepOutcome] {
        &self.runs
    }
}

/// Repeats the runs of `sample` in `pool`, or as many as end before its deadline.
pub fn repeat(
    pool: &mut SeedPool<'_>,
    scenarios: &[SweepScenario],
    sample: &[SweepOutcome],
) -> Result<SampledReplays, Stop> {
    let runs = sample.iter().filter_map(|first| {
        let scenario = scenarios.iter().position(|scenario| scenario.has_run(first))?;
        Some(SweepRun { scenario, seed: first.seed })
    });
    let mut replays = SampledReplays::default();

    pool.next_number = FIRST_NUMBER;
    let result = seeds::run(pool, scenarios, runs, |second| {
        let is_same_run = |it: &&SweepOutcome| {
            (it.seed, &it.file, &it.selection) == (second.seed, &second.file, &second.selection)
        };
        sample.iter().filter(is_same_run).for_each(|first| compare(&mut replays, first, &second));
        ControlFlow::Continue(())
    });

    match result {
        Ok(()) | Err(Stop::Time) => Ok(replays),
        Err(stop) => Err(stop),
    }
}

/// Compares a run with its repetition. A repetition that exceeded the time limit is ignored,
/// because that depends on the local machine's load.
fn compare(replays: &mut SampledReplays, first: &SweepOutcome, second: &SweepOutcome) {
    if second.verdict == SweepVerdict::Hung {
        return;
    }
    replays.runs += 1;
    let results = [first, second].map(|outcome| {
        let trace = outcome.trace_hash.as_ref().map(|hash| format!(" with trace {hash}"));
        format!("{}{}", outcome.verdict.as_str(), trace.unwrap_or_default())
    });
    if results[0] != results[1] {
        let SweepOutcome { file, seed, selection, .. } = first.clone();
        let [first, second] = results;
        replays.diverged.push(DivergedRun { file, seed, selection, first, second });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn sampled_seeds(fraction: f64, runs: u64, failed: &[u64]) -> Vec<u64> {
        let mut sample = ReplaySample::new(fraction);
        for seed in 0..runs {
            let verdict = if failed.contains(&seed) { "failed" } else { "passed" };
            let outcome = json!({"scenario": "s", "file": "s", "seed": seed, "verdict": verdict, "wall_ms": 0, "trace_hash": "0"});
            sample.add(&serde_json::from_value(outcome).unwrap());
        }
        sample.runs().iter().map(|run| run.seed).collect()
    }

    #[test]
    fn sample_is_a_fraction_of_the_runs_and_includes_the_first_failure() {
        assert!(sampled_seeds(0.02, 9, &[]).is_empty());
        assert_eq!(sampled_seeds(0.02, 200, &[]), [9, 99, 149, 199]);
        assert_eq!(sampled_seeds(0.02, 100, &[3, 4]), [3, 99]);
        assert_eq!(sampled_seeds(1.0, 3, &[]), [0, 1, 2]);
        assert!(sampled_seeds(0.0, 100, &[3]).is_empty());
    }
}
