//! `allow_failure`: a known failure that occurs with some seeds.
//!
//! Only sweeps use it. A single run that hits the failure still fails.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_record::{FailedCheck, Signature, Summary};
use squall_yaml::{FileProblems, Located, SingleOrMany};

use crate::units::Share;

/// A known failure that occurs with some seeds and does not fail a sweep.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct KnownFailure {
    /// Maximum percentage of a sweep's runs that may have this failure. In a variant, `0%` removes
    /// the allowance.
    pub rate: Share,
    /// Checks that may fail, named as in `expected.failures`. All other checks must pass in these
    /// runs.
    pub checks: SingleOrMany<Located<String>>,
    /// Explanation of why these runs fail.
    pub reason: String,
}

impl KnownFailure {
    /// Returns true if the run failed only allowed checks and passed all others.
    pub fn explains(&self, summary: &Summary) -> bool {
        let failures = Signature::all(summary);
        let has_failed = !failures.is_empty();
        let inconclusive = FailedCheck::inconclusive_in(summary).into_iter().map(Signature::from);
        let mut all = failures.into_iter().chain(inconclusive);
        has_failed
            && all.all(|one| {
                self.checks.0.iter().any(|name| Signature::parse(&name.value).covers(&one))
            })
    }
}

pub(super) fn read(
    Located { line, value }: Located<KnownFailure>,
    problems: &mut FileProblems,
) -> Option<KnownFailure> {
    if value.rate.0 == 0.0 {
        return None;
    }
    if value.rate.0 >= 1.0 {
        let help = "use `expected.failures` for a failure that occurs with every seed";
        problems.add_with_help(line, "`allow_failure` allows all runs to fail", help);
    }
    if value.checks.0.is_empty() {
        let help = "list invariants or expectations under `checks`";
        problems.add_with_help(line, "`allow_failure.checks` is empty", help);
    }
    let reason = value.reason.trim().to_owned();
    if reason.is_empty() {
        let help = "explain under `reason` why these runs fail";
        problems.add_with_help(line, "`allow_failure.reason` is empty", help);
    }
    Some(KnownFailure { reason, ..value })
}
