//! Failures that a scenario knows of (`may_fail`), and whether there are more of them than it allows.

use serde::{Deserialize, Serialize};
use squall_story::file::KnownFailure;

use super::confidence::FailingShare;
use super::outcome::PlayedRun;
use crate::isolated::ChildOutcome;

/// What a scenario says of a failure. A run that shows it carries this, so that merging needs no scenario.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailureAllowance {
    /// Of all runs, from 0 to 1.
    pub share: f64,
    pub because: String,
}

impl FailureAllowance {
    /// `None` unless the run has failed in the known way, and in no other.
    pub fn of(known: &KnownFailure, ended: &ChildOutcome<PlayedRun>) -> Option<Self> {
        let ChildOutcome::Value(PlayedRun::Judged(summary)) = ended else { return None };
        let allowance = || Self { share: known.share.0, because: known.because.clone() };
        known.explains(summary).then(allowance)
    }
}

/// The runs of one scenario that show its known failure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AllowedRuns {
    pub runs: u64,
    #[serde(flatten)]
    pub allowance: FailureAllowance,
}

impl AllowedRuns {
    /// Whether they show with 95 % confidence that more runs fail than may, beside so many that passed.
    ///
    /// Their own share does not decide: if 1 % of all runs fail, every fourth sweep of a hundred seeds has two of them.
    pub fn are_too_many(&self, passed: u64) -> bool {
        FailingShare::of(passed, self.runs).is_some_and(|share| share.low > self.allowance.share)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bad_luck_is_not_too_much_and_a_larger_share_is() {
        let are_too_many = |runs, of: u64| {
            let allowance = FailureAllowance { share: 0.01, because: String::new() };
            AllowedRuns { runs, allowance }.are_too_many(of - runs)
        };
        assert!(!are_too_many(2, 100) && are_too_many(3, 100));
        assert!(!are_too_many(16, 1_000) && are_too_many(17, 1_000));
        assert!(are_too_many(1, 1));
    }
}
