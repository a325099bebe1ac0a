//! A failure that shrinking must preserve, with the facts that guide the search.

use serde::{Deserialize, Serialize};
use squall_record::{FailedCheck, RunRecord, Signature};

use super::ViolationTimes;

/// A failure of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckFailure {
    pub signature: Signature,
    pub is_property: bool,
    /// `None` if the check does not report when it was violated.
    pub times: Option<ViolationTimes>,
}

impl CheckFailure {
    /// Returns the failures of a run, in the order of [`Signature::all`].
    pub fn from_record(record: &RunRecord) -> Vec<Self> {
        let summary = &record.summary;
        let failures = Signature::all(summary).into_iter().map(|signature| {
            let check = &signature.check;
            let mut properties = summary.invariants.iter().filter(|one| one.property.is_some());
            let is_property = check.phase.is_none() && properties.any(|one| one.name == check.what);
            let times = ViolationTimes::new(record, check);
            Self { signature, is_property, times }
        });
        failures.collect()
    }
}

impl From<FailedCheck> for CheckFailure {
    fn from(check: FailedCheck) -> Self {
        Self { signature: check.into(), is_property: false, times: None }
    }
}
