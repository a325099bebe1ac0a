//! Compares the result of a run with the `expected` key of its scenario.
//!
//! If the scenario sets `seed`, `expected` applies to that seed only; otherwise it applies to every
//! seed. Out of scope: acting on a mismatch. `expected` never changes the verdict of a run.

use std::collections::BTreeSet;

use squall_record::{Signature, Summary, Verdict};

use crate::file::Scenario;

impl Scenario {
    /// Describes how the result of a run differs from the scenario's `expected` key. Returns `None`
    /// if they agree.
    pub fn expected_mismatch(&self, summary: &Summary) -> Option<String> {
        let declared = self.verdict;
        let verdict = summary.verdict;
        if declared != verdict {
            return Some(format!(
                "`expected.verdict` is {}, but the verdict is {}",
                declared.as_str(),
                verdict.as_str()
            ));
        }
        let failures = Signature::all(summary);
        let declared: BTreeSet<&str> =
            self.expected_failures.iter().map(|one| one.value.as_str()).collect();
        let is_unspecified = declared.is_empty() || verdict != Verdict::Failed;
        let is_exact = declared
            .iter()
            .all(|name| failures.iter().any(|one| Signature::parse(name).covers(one)))
            && failures
                .iter()
                .all(|one| declared.iter().any(|name| Signature::parse(name).covers(one)));
        if is_unspecified || is_exact {
            return None;
        }
        let failures: Vec<String> = failures.iter().map(Signature::to_string).collect();
        let declared: Vec<&str> = declared.into_iter().collect();
        Some(format!(
            "`expected.failures` is [{}], but these checks failed: {}",
            declared.join(", "),
            failures.join(", ")
        ))
    }
}
