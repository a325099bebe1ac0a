//! The failures of a run that a saved finding accepts. They do not count towards its verdict.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{FailedCheck, Invariant, PropertyKind, Signature, Summary};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
        self.scope.has_unrun_tests = self.invariants.iter().any(|it| {
            stops_at_failure(it) && (self.is_accepted(it) || reports_only_failed_tests(it))
        });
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

    /// Returns what follows the verdict in reports: the accepted failures, those that are too large, and
    /// [`Self::exits`].
    pub fn verdict_notes(&self) -> Vec<String> {
        let exceeded = self.exceeded.iter().flat_map(|it| it.reason.lines().map(str::to_owned));
        let accepted = self.accepted.iter().map(ToString::to_string);
        accepted.chain(exceeded).chain(self.exits.iter().cloned()).collect()
    }
}

/// Returns true for a command that has failed tests, and the exit status with which test runners report them.
fn reports_only_failed_tests(result: &Invariant) -> bool {
    let example = result.property.as_ref().and_then(|property| property.example.as_ref());
    result.symptom.as_ref().is_some_and(|it| it.has_failed_tests)
        && example.is_some_and(|it| it.exit_status == Some(1))
}

/// Returns true for a failed command whose options or output show that it ends at a failed test.
fn stops_at_failure(result: &Invariant) -> bool {
    const OPTIONS: [&str; 7] = [
        "--exitfirst",
        "--maxfail",
        "--bail",
        "--fail-fast",
        "--failfast",
        "-failfast",
        "--stop-on-failure",
    ];
    let Some(property) = result.property.as_ref().filter(|it| it.kind == PropertyKind::Command)
    else {
        return false;
    };
    let mut words = result.name.split([' ', '=', '`', '\'', '"']);
    // pytest prints this for `-x`, also if the option is in its configuration.
    property.example.as_ref().is_some_and(|it| it.details.to_string().contains("! stopping after "))
        || words.clone().skip_while(|it| !it.ends_with("pytest")).any(|it| it == "-x")
        || words.any(|it| OPTIONS.contains(&it))
}

impl fmt::Display for AcceptedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let check = self.check.to_string();
        let check = crate::describe_invariant(&check);
        write!(f, "known: {check}: failed, which {} accepts: {}", self.file, self.reason)
    }
}
