//! Selects the runs that a sweep repeats to detect nondeterminism, and compares the results.

use std::collections::BTreeMap;
use std::os::fd::BorrowedFd;
use std::time::Instant;

use squall_explore::isolated::PoolEvent;
use squall_record::sweep::{DivergedRun, SampledReplays, SweepOutcome, SweepVerdict};

use crate::{RunPool, SweepRun, SweepScenario, TICK};

/// The number of the first repeated run. It exceeds that of any run in a sweep.
const FIRST_NUMBER: u128 = 1 << 100;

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

/// Repeats the runs of `sample` in `pool`. Calls `on_progress` with true when a run ends, and
/// periodically with false. Returns `None` if `interrupt` becomes readable.
///
/// # Errors
///
/// Returns the first error of the pool.
pub fn repeat(
    pool: &mut dyn RunPool,
    scenarios: &[SweepScenario],
    sample: &[SweepOutcome],
    interrupt: BorrowedFd<'_>,
    mut on_progress: impl FnMut(bool),
) -> Result<Option<SampledReplays>, String> {
    let runs = sample.iter().filter_map(|first| {
        Some((first, scenarios.iter().position(|scenario| scenario.has_run(first))?))
    });
    let runs = BTreeMap::from_iter((FIRST_NUMBER..).zip(runs));
    let (mut pending, mut results) = (runs.iter(), BTreeMap::new());
    loop {
        while pool.has_capacity()
            && let Some((number, &(first, scenario))) = pending.next()
        {
            pool.start(*number, SweepRun { scenario, seed: first.seed })?;
        }
        match pool.wait(Instant::now() + TICK, interrupt)? {
            PoolEvent::Ended((number, wall), ended) => {
                results.insert(number, (ended, wall));
                on_progress(true);
            }
            PoolEvent::Timeout => on_progress(false),
            PoolEvent::Interrupt => return Ok(None),
            PoolEvent::Empty => break,
        }
    }
    let mut replays = SampledReplays::default();
    for (number, (first, scenario)) in runs {
        if let Some((ended, wall)) = results.get(&number) {
            compare(&mut replays, first, &scenarios[scenario].outcome(first.seed, ended, *wall));
        }
    }
    Ok(Some(replays))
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
