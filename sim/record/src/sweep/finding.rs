//! The status of a finding in a sweep, and the number of runs that shows it to be fixed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DistinctFailure, FailureRateInterval};
use crate::{Signature, signature};

/// The probability that a failure is missed by all required runs.
const MISS_PROBABILITY: f64 = 0.05;

/// An unrelated edit changes a failure rate. The required runs detect this share of it.
const RATE_SHARE_MIN: f64 = 0.5;

/// The status of a finding, most severe first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum FindingStatus {
    /// It occurred, and had not been saved.
    New,
    /// It occurred again.
    Ongoing,
    /// It is accepted, so it does not affect the verdict.
    Known,
    /// It did not occur, but the runs do not show that it is fixed.
    Unseen,
    Fixed,
}

impl FindingStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::New => "NEW",
            Self::Ongoing => "ONGOING",
            Self::Known => "KNOWN",
            Self::Unseen => "UNSEEN",
            Self::Fixed => "FIXED",
        }
    }
}

/// How often a failure occurred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailureCounts {
    pub failed: u64,
    pub runs: u64,
}

impl FailureCounts {
    /// Returns the number of consecutive passing runs that show with 95% confidence that the failure
    /// is fixed. Returns `None` if no run failed.
    pub fn runs_to_verify(self) -> Option<u64> {
        let passed = self.runs.saturating_sub(self.failed);
        let rate = FailureRateInterval::from_counts(passed, self.failed)?.low * RATE_SHARE_MIN;
        (rate > 0.0).then(|| (MISS_PROBABILITY.ln() / (-rate).ln_1p()).ceil() as u64)
    }
}

/// A new or saved finding in the result of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TrackedFinding {
    pub status: FindingStatus,
    /// The [`label`](super::label) of the swept scenario.
    pub scenario: String,
    #[serde(with = "signature::as_text")]
    #[schemars(with = "String")]
    pub signature: Signature,
    /// The counts in this sweep.
    pub now: FailureCounts,
    /// The counts that were measured when it was saved.
    pub before: FailureCounts,
    /// The saved file.
    pub file: Option<String>,
    /// The faults of the saved file, as YAML.
    pub faults: Vec<String>,
    /// Why it is [`FindingStatus::Unseen`], accepted, or not saved.
    pub reason: Option<String>,
}

impl TrackedFinding {
    /// Creates a new finding without a file.
    pub fn new(scenario: String, signature: Signature, now: FailureCounts) -> Self {
        let (before, file, faults, reason) = Default::default();
        Self { status: FindingStatus::New, scenario, signature, now, before, file, faults, reason }
    }

    /// Returns true if a failure of a sweep is this finding.
    pub fn is(&self, failure: &DistinctFailure) -> bool {
        self.status != FindingStatus::Known
            && failure.label() == self.scenario
            && failure.signature.as_ref().is_some_and(|it| it.matches(&self.signature))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rarer_failure_needs_more_passing_runs() {
        let needed = |failed, runs| FailureCounts { failed, runs }.runs_to_verify();
        assert_eq!([needed(10, 10), needed(10, 50)], [Some(7), Some(52)]);
        assert_eq!([needed(0, 200), needed(0, 0)], [None, None]);
    }
}
