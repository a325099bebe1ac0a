//! Turns what the clients observed into check results: wrong responses fail a run, and a client
//! that completed no iteration makes it inconclusive.

use std::collections::BTreeMap;

use squall_check::verdict::{Check, response_check_name};
use squall_record::{Invariant, Property, PropertyExample, PropertyKind, Symptom};
use squall_scenario::file::client::{FlowRequest, ResponseCheck, StatusRange};
use squall_scenario::file::{Scenario, ScenarioClient};

/// The number of denied requests that an expired session does not explain, for each user.
const DENIED_MAX: u32 = 3;

/// What one client observed during a run.
#[derive(Default)]
pub(super) struct FlowTally {
    pub(super) has_sent: bool,
    pub(super) has_completed: bool,
    /// Whether any response was not a rejected redirect or otherwise unexpected.
    pub(super) has_regular_response: bool,
    /// The reason for the first step that failed with a response.
    pub(super) first_rejection: Option<String>,
    /// The reason for the first step that failed without a response.
    pub(super) first_error: Option<String>,
    /// The number of responses with status 401 or 403 since a step of `flow` last succeeded.
    pub(super) denied_count: u32,
    /// The first wrong response of each step, by its name.
    pub(super) violations: BTreeMap<String, StepViolation>,
}

/// A response that violates the `expect` or `capture` of a step.
pub(super) struct StepViolation {
    /// Index into the record's `requests`.
    pub(super) request: usize,
    /// The step's line in the scenario file.
    pub(super) line: u32,
    pub(super) reason: String,
    pub(super) example: PropertyExample,
}

impl FlowTally {
    /// Returns the checks that did not pass.
    pub(super) fn results(&self, scenario: &Scenario, client: &ScenarioClient) -> Vec<Invariant> {
        let name = &client.name.value;
        if self.violations.is_empty() && self.is_untested(client) {
            let reason = self.first_rejection.as_deref().or(self.first_error.as_deref());
            let reason = reason.unwrap_or("its load ended before the last step");
            let detail = format!("{name} completed no iteration: {reason}");
            return vec![Check::FlowsComplete.no_answer(detail)];
        }
        // Ignoring the status of an expired session must not hide that logins no longer work.
        let is_ignored = |status| StatusRange::any_contains(&client.ignore_status, status);
        if self.violations.is_empty()
            && self.denied_count > DENIED_MAX * client.users
            && (is_ignored(401) || is_ignored(403))
        {
            let count = self.denied_count;
            let detail = format!(
                "{name} lost access: {count} requests got status 401 or 403 since its last success"
            );
            return vec![Check::FlowsComplete.no_answer(detail)];
        }
        let results = self.violations.iter().map(|(step, violation)| Invariant {
            name: response_check_name(name, step),
            passed: Some(false),
            detail: violation.reason.clone(),
            blames: vec![violation.request],
            property: Some(Property {
                kind: PropertyKind::Always,
                location: (violation.line > 0)
                    .then(|| format!("{}:{}", scenario.file, violation.line)),
                example: Some(violation.example.clone()),
            }),
            symptom: Some(Symptom { message: violation.reason.clone(), ..Symptom::default() }),
            ..Invariant::default()
        });
        results.collect()
    }

    /// A client that repeats one request without checks is untested only if all of its responses are
    /// unexpected redirects.
    fn is_untested(&self, client: &ScenarioClient) -> bool {
        let has_checks =
            |one: &FlowRequest| one.expect != ResponseCheck::default() || !one.capture.is_empty();
        let is_flow =
            client.login.len() + client.flow.len() > 1 || client.requests().any(has_checks);
        let is_redirected = !self.has_regular_response && self.first_rejection.is_some();
        self.has_sent && !self.has_completed && (is_flow || is_redirected)
    }
}
