//! Failures permitted by a scenario's `allow_failure`, and the test for exceeding the permitted
//! rate.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailureRateInterval;

/// A scenario's `allow_failure` setting. It is copied into each outcome that it covers, so that
/// merging sweep results does not need the scenario file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FailureAllowance {
    /// The permitted fraction of failing runs, from 0 to 1.
    pub rate: f64,
    pub reason: String,
}

/// The runs of one scenario whose failures are covered by `allow_failure`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AllowedRuns {
    pub runs: u64,
    #[serde(flatten)]
    pub allowance: FailureAllowance,
}

impl AllowedRuns {
    /// Returns true if the failure rate exceeds the permitted rate with 95% confidence, given
    /// `passed` passing runs.
    ///
    /// The observed rate alone is not enough: at a true rate of 1%, a quarter of all 100-seed
    /// sweeps have two or more failures.
    pub(super) fn exceeds_allowance(&self, passed: u64) -> bool {
        FailureRateInterval::from_counts(passed, self.runs)
            .is_some_and(|interval| interval.low > self.allowance.rate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_rate_counts_as_too_high_only_at_95_percent_confidence() {
        let exceeds = |runs, total: u64| {
            let allowance = FailureAllowance { rate: 0.01, reason: String::new() };
            AllowedRuns { runs, allowance }.exceeds_allowance(total - runs)
        };
        assert!(!exceeds(2, 100) && exceeds(3, 100));
        assert!(!exceeds(16, 1_000) && exceeds(17, 1_000));
        assert!(exceeds(1, 1));
    }
}
