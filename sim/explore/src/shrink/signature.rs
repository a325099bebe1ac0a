//! How a check failed, so that shrinking does not replace one failure of a property with another.

use serde::{Deserialize, Serialize};
use squall_record::{FailedCheck, Invariant, PropertyKind, RunRecord};

use super::ViolationTimes;

/// A failed check of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckFailure {
    pub check: FailedCheck,
    /// `None` unless the check is a property.
    pub signature: Option<FailureSignature>,
    /// `None` if the check does not report when it was violated.
    pub times: Option<ViolationTimes>,
}

/// The parts of a property's violation that do not depend on timing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureSignature {
    /// The exit status, unless the violation is of another kind, such as unexpected output.
    pub status: Option<i32>,
    /// The container that violated a default property.
    pub container: Option<String>,
    /// The last line of output, without digits.
    pub last_line: String,
}

impl CheckFailure {
    /// Returns the failures of a run, in the order of [`FailedCheck::from_summary`].
    pub fn from_record(record: &RunRecord) -> Vec<Self> {
        let summary = &record.summary;
        let failures = FailedCheck::from_summary(summary).into_iter().map(|check| {
            let mut failed = summary.invariants.iter().filter(|one| one.passed == Some(false));
            let result = failed.find(|one| check.phase.is_none() && one.name == check.what);
            let times = ViolationTimes::new(record, &check);
            Self { signature: result.and_then(FailureSignature::new), times, check }
        });
        failures.collect()
    }
}

impl From<FailedCheck> for CheckFailure {
    fn from(check: FailedCheck) -> Self {
        Self { check, signature: None, times: None }
    }
}

impl FailureSignature {
    fn new(result: &Invariant) -> Option<Self> {
        let property = result.property.as_ref()?;
        let example = property.example.as_ref();
        let output = example.and_then(|example| example.details.as_str()).unwrap_or_default();
        let last_line = output.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
        let culprit = example.filter(|_| property.kind == PropertyKind::Default);
        Some(Self {
            status: example.and_then(|example| example.exit_status),
            container: culprit.map(|example| example.container.to_string()),
            last_line: last_line.chars().filter(|char| !char.is_ascii_digit()).collect(),
        })
    }

    /// Returns true if `other` is the same kind of violation, and, with `compare_output`, ends with
    /// the same line.
    pub(super) fn matches(&self, other: &Self, compare_output: bool) -> bool {
        (self.status, &self.container) == (other.status, &other.container)
            && (!compare_output || self.last_line == other.last_line)
    }
}
