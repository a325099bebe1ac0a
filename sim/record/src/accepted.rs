//! The failures of a run that a saved finding accepts. They do not count towards its verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{FailedCheck, Invariant, Signature, Summary};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedFailure {
    pub check: FailedCheck,
    /// The file of the finding.
    pub file: String,
    pub reason: String,
}

impl Summary {
    /// Sets the accepted failures, and removes the results of their checks.
    pub fn accept(&mut self, accepted: Vec<AcceptedFailure>) {
        self.accepted = accepted;
        let invariants = std::mem::take(&mut self.invariants);
        self.invariants = invariants.into_iter().filter(|it| !self.is_accepted(it)).collect();

        for phase in &mut self.phases {
            let checks = self.accepted.iter().map(|it| &it.check);
            let checks = checks.filter(|check| check.phase.as_ref() == Some(&phase.name));
            phase.expectations.retain(|one| checks.clone().all(|check| check.what != one.what));
        }

        if Signature::all(self).is_empty() {
            self.invariants.retain(|it| !reports_only_failed_tests(it));
        }
    }

    /// Returns true if `result` is a failure that has been accepted.
    pub fn is_accepted(&self, result: &Invariant) -> bool {
        let check = FailedCheck { what: result.name.clone(), phase: None };
        result.passed == Some(false) && self.accepted.iter().any(|it| it.check == check)
    }

    /// Returns what follows the verdict in reports: the accepted failures, and [`Self::exits`].
    pub fn verdict_notes(&self) -> Vec<String> {
        self.accepted.iter().map(ToString::to_string).chain(self.exits.iter().cloned()).collect()
    }
}

/// Returns true for a command that has failed tests, and the exit status with which test runners report them.
fn reports_only_failed_tests(result: &Invariant) -> bool {
    let example = result.property.as_ref().and_then(|property| property.example.as_ref());
    result.symptom.as_ref().is_some_and(|it| it.has_failed_tests)
        && example.is_some_and(|it| it.exit_status == Some(1))
}

impl fmt::Display for AcceptedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let check = self.check.to_string();
        let check = crate::describe_invariant(&check);
        write!(f, "known: {check}: failed, which {} accepts: {}", self.file, self.reason)
    }
}
