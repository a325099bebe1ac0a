//! Names a failed check. A [`Signature`](crate::Signature) also identifies how it failed.

use std::fmt;

use crate::summary::{Invariant, Summary};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An expectation or invariant that failed.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub struct FailedCheck {
    /// Name of the invariant or expectation.
    pub what: String,
    /// The phase of the expectation, or `None` for an invariant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
}

impl FailedCheck {
    /// The name under which a run's [unsupported](Summary::unsupported) behaviour is listed.
    pub const UNSUPPORTED: &str = "unsupported behaviour";

    /// Returns all failed checks, invariants first. A run that depended on unsupported behaviour
    /// has none, because the real system may pass them.
    pub fn from_summary(summary: &Summary) -> Vec<Self> {
        if !summary.unsupported.is_empty() {
            return Vec::new();
        }
        Self::with_result(Some(false), summary)
    }

    /// Returns all inconclusive checks, which may hide a failure.
    pub fn inconclusive_in(summary: &Summary) -> Vec<Self> {
        let unsupported = Self { what: Self::UNSUPPORTED.to_owned(), phase: None };
        let unsupported = (!summary.unsupported.is_empty()).then_some(unsupported);
        unsupported.into_iter().chain(Self::with_result(None, summary)).collect()
    }

    /// Returns all checks that passed.
    pub fn passed_in(summary: &Summary) -> Vec<Self> {
        Self::with_result(Some(true), summary)
    }

    fn with_result(result: Option<bool>, summary: &Summary) -> Vec<Self> {
        let invariants = summary.invariants.iter();
        let invariants = invariants.map(|one| (one.passed, &one.name, None));
        let expectations = summary.phases.iter().flat_map(|phase| {
            let expected = phase.expectations.iter();
            expected.map(|one| (one.passed, &one.what, Some(&phase.name)))
        });
        let mut all = Vec::new();
        for (passed, what, phase) in invariants.chain(expectations) {
            let check = Self { what: what.clone(), phase: phase.cloned() };
            if passed == result && !all.contains(&check) {
                all.push(check);
            }
        }
        all
    }
}

/// Returns the name of an invariant for a report. A default scenario has checkers that its user never named.
pub fn describe_invariant(name: &str) -> &str {
    match name {
        "set" => "no write is lost or duplicated",
        "keeps-fields" => "items keep their values",
        _ => name,
    }
}

impl Invariant {
    /// Returns the name of the check for a report. A property has the name that its author gave it.
    pub fn title(&self) -> &str {
        if self.property.is_none() { describe_invariant(&self.name) } else { &self.name }
    }
}

impl fmt::Display for FailedCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.phase {
            Some(phase) => write!(f, "{} in \"{phase}\"", self.what),
            None => f.write_str(&self.what),
        }
    }
}
