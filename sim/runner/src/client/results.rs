//! Turns what the clients observed into check results: wrong responses fail a run, and a client
//! that completed no iteration makes it inconclusive.

use std::collections::BTreeMap;

use squall_check::requests;
use squall_record::{
    Failure, FaultEffects, HttpResult, Invariant, Property, PropertyExample, PropertyKind,
    RunRecord, Symptom,
};
use squall_scenario::file::client::{FlowRequest, ResponseCheck, StatusRange};
use squall_scenario::file::{ExpectedQuantity, Scenario, ScenarioClient};

use crate::runner::run_check;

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
    /// The first wrong response of each step, by [`step_name`].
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

/// Returns a step's method and path, with placeholders: `GET /orders/${order}`.
pub(super) fn step_name(request: &FlowRequest) -> String {
    format!("{} {}", request.method, request.url.path_only())
}

impl FlowTally {
    /// Returns the checks that did not pass. Passed ones are omitted, because they would let a
    /// scenario without checks pass.
    pub(super) fn results(
        &self,
        scenario: &Scenario,
        client: &ScenarioClient,
        record: &RunRecord,
    ) -> Vec<Invariant> {
        let name = &client.name.value;
        if self.violations.is_empty() && self.is_untested(scenario, client, record) {
            let reason = self.first_rejection.as_deref().or(self.first_error.as_deref());
            let reason = reason.unwrap_or("its load ended before the last step");
            let detail = format!("{name} completed no iteration: {reason}");
            return vec![run_check("flows-complete", None, detail)];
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
            return vec![run_check("flows-complete", None, detail)];
        }
        let results = self.violations.iter().map(|(step, violation)| Invariant {
            name: format!("{name}: {step} responds as expected"),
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

    /// A client that repeats one request without checks needs only a response that is not an
    /// unexpected redirect. It may have no response if a fault or the scenario explains that.
    fn is_untested(
        &self,
        scenario: &Scenario,
        client: &ScenarioClient,
        record: &RunRecord,
    ) -> bool {
        let has_checks =
            |one: &FlowRequest| one.expect != ResponseCheck::default() || !one.capture.is_empty();
        let is_flow =
            client.login.len() + client.flow.len() > 1 || client.requests().any(has_checks);
        let is_explained = || {
            requires_failed_requests(scenario) || is_always_under_fault(record, &client.name.value)
        };
        let is_exempt =
            self.has_regular_response || (self.first_rejection.is_none() && is_explained());
        self.has_sent && !self.has_completed && (is_flow || !is_exempt)
    }
}

/// Returns true if each request of a client overlaps a fault that can have influenced the client.
/// Only the termination of the client's own peer explains a refused connection.
fn is_always_under_fault(record: &RunRecord, client: &str) -> bool {
    let effects = FaultEffects::new(record);
    let (mut direct, mut all) = (effects.faults.clone(), effects.faults.clone());
    direct.retain(|fault| fault.event.event.ends_processes());
    if record.contacts.is_some() {
        let contacts = record.contacts_of(&client.into(), 0);
        direct.retain(|fault| contacts.clone().any(|contact| effects.spans(fault, contact)));
        all.retain(|fault| effects.influences(fault, client));
    }
    requests::client_requests(record, client).all(|request| {
        let is_refused = request.outcome == HttpResult::Failure(Failure::Refused);
        let faults = if is_refused { &direct } else { &all };
        faults.iter().any(|fault| fault.overlaps(request.sent_us, request.ended_us()))
    })
}

/// Returns true if a check may require that requests fail without a response.
fn requires_failed_requests(scenario: &Scenario) -> bool {
    let mut expectations = scenario.phases.iter().flat_map(|phase| &phase.expect);
    scenario.has_library_checks
        || expectations.any(|expectation| match &expectation.quantity {
            ExpectedQuantity::Success(share) => !share.holds(1.0),
            ExpectedQuantity::Failed(count) => !count.holds(0.0),
            ExpectedQuantity::StatusShare(status, share) => {
                !status.starts_with(|c: char| c.is_ascii_digit()) && !share.holds(0.0)
            }
            ExpectedQuantity::Sequence(_) => true,
            _ => false,
        })
}
