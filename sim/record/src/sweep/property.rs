//! The results of properties: in one run, and counted over all runs of a scenario.

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{SweepOutcome, label};
use crate::{PropertyKind, Selection};

/// The result of a property in one run. A later variant takes precedence if a run has several.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum SweepPropertyStatus {
    /// The run did not satisfy or did not reach the property, which is not a failure.
    Unmet,
    Passed,
    Inconclusive,
    Failed,
}

/// A property in one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SweepProperty {
    pub kind: PropertyKind,
    pub result: SweepPropertyStatus,
    /// Where the property is declared. Omitted if it passed, to keep the output small.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
}

/// A run that demonstrates a property's result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct ExampleSeed {
    pub seed: u64,
    #[serde(flatten)]
    pub selection: Selection,
}

/// The number of runs of one scenario with each result for one property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PropertyTally {
    pub file: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    pub name: String,
    pub kind: PropertyKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    pub passed: u64,
    pub failed: u64,
    pub inconclusive: u64,
    pub unmet: u64,
    /// The lowest seed with which the property passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passing: Option<ExampleSeed>,
    /// The lowest seed with which the property failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing: Option<ExampleSeed>,
}

impl PropertyTally {
    /// Returns the [`label`] of the property's scenario.
    pub fn scenario(&self) -> String {
        label(&self.file, self.variant.as_deref())
    }

    /// Returns true if the property was unmet in some run, and neither passed nor failed in any. A
    /// suite may skip tests on purpose.
    pub fn is_never_satisfied(&self) -> bool {
        self.unmet > 0 && self.passed + self.failed == 0 && self.kind != PropertyKind::Test
    }

    /// Returns true if the property passed in every run that listed it.
    pub fn has_always_passed(&self) -> bool {
        self.failed + self.inconclusive + self.unmet == 0
    }

    pub(super) fn new(outcome: &SweepOutcome, name: &str, kind: PropertyKind) -> Self {
        Self {
            file: outcome.file.clone(),
            variant: outcome.selection.variant.clone(),
            name: name.to_owned(),
            kind,
            location: None,
            passed: 0,
            failed: 0,
            inconclusive: 0,
            unmet: 0,
            passing: None,
            failing: None,
        }
    }

    /// Counts one run. The result does not depend on the order of the runs.
    pub(super) fn add(&mut self, outcome: &SweepOutcome, property: &SweepProperty) {
        self.kind = self.kind.min(property.kind);
        self.location = self.location.take().into_iter().chain(property.location.clone()).min();
        let example = ExampleSeed { seed: outcome.seed, selection: outcome.selection.clone() };
        let lowest = |current: Option<ExampleSeed>| current.into_iter().chain([example]).min();
        match property.result {
            SweepPropertyStatus::Unmet => self.unmet += 1,
            SweepPropertyStatus::Inconclusive => self.inconclusive += 1,
            SweepPropertyStatus::Passed => {
                self.passed += 1;
                self.passing = lowest(self.passing.take());
            }
            SweepPropertyStatus::Failed => {
                self.failed += 1;
                self.failing = lowest(self.failing.take());
            }
        }
    }

    /// Returns a key that sorts the worst property first.
    pub(super) fn severity(&self) -> impl Ord + use<> {
        Reverse((self.failed, self.is_never_satisfied(), self.inconclusive, self.unmet))
    }
}
