//! Notes for the report that no expectation requested: failures without faults.

use std::collections::BTreeSet;

use squall_check::verdict::Check;
use squall_record::untrusted::one_line;
use squall_record::{Invariant, Origin, RunRecord, THE_SYSTEM_STARTS};
use squall_scenario::file::Scenario;
use squall_scenario::mask_body_credentials;
use squall_workload::examples::ResponseExamples;

use crate::diagnosis;
use crate::evidence::{Evidence, FailedRequest};

/// Returns what reports show of a scenario: its description, and the first request of each client.
pub(super) fn origin(scenario: &Scenario) -> Origin {
    let clients = scenario.clients.iter().filter_map(|client| {
        Some((client.name.value.as_str().into(), client.requests().next()?.name()))
    });

    Origin {
        description: scenario.description.clone(),
        clients: clients.collect(),
        ..Origin::default()
    }
}

/// Adds the errors in the logs of unhealthy containers to a failed startup check.
pub(super) fn explain_failed_startup(record: &mut RunRecord) {
    let mut checks = record.summary.invariants.iter();
    if let Some(index) = checks.position(|check| check.name == THE_SYSTEM_STARTS) {
        let hosts = diagnosis::unhealthy_hosts(record, u64::MAX);
        let detail = &record.summary.invariants[index].detail;
        let detail = diagnosis::with_log_errors(detail, record, &hosts, u64::MAX);
        record.summary.invariants[index].detail = detail;
    }
}

/// Returns the evidence for a failed startup. Otherwise returns that for a request that failed
/// before the first fault, if no request succeeded until then, or if its client has no successful request.
pub(super) fn failure_without_faults(
    evidence: Evidence<'_>,
    bodies: &ResponseExamples,
) -> Option<String> {
    let record = evidence.record;
    if record.summary.invariants.iter().any(|check| check.name == THE_SYSTEM_STARTS) {
        return evidence.of_startup();
    }
    let fault_us = record.fault_intervals().first().map(|fault| fault.from_us);
    let until_us = fault_us.unwrap_or(u64::MAX);
    let mut before =
        record.requests.iter().enumerate().filter(|(_, one)| one.ended_us() < until_us);
    let successes = record.requests.iter().filter(|one| one.is_ok());
    let mut working_clients = BTreeSet::new();
    if before.clone().any(|(_, one)| one.is_ok()) {
        working_clients.extend(successes.map(|one| &one.client));
    }
    let (index, last) = before.rfind(|(_, one)| !working_clients.contains(&one.client))?;
    let error = last.operation.as_ref().and_then(|operation| operation.error.clone());
    let error = error.filter(|it| *it != last.outcome.to_string());
    let body = || bodies.for_requests([index]).into_values().flatten().next();
    let request = FailedRequest {
        name: "last request".to_owned(),
        result: last.outcome,
        body: error.or_else(body).unwrap_or_default(),
        period_us: last.sent_us..=last.ended_us(),
    };
    let period = if fault_us.is_some() { "before the first fault" } else { "without any fault" };
    let client = record.origin.describe_request(last);
    let note = format!("every request of `{client}` failed {period}");
    let hosts = diagnosis::unhealthy_hosts(record, until_us);
    let note = diagnosis::with_log_errors(&note, record, &hosts, until_us);
    Some(format!("{note}\n{}", evidence.of_request(&request)))
}

/// Adds the start of its body to the last error response of each client.
pub(super) fn add_error_bodies(record: &mut RunRecord, bodies: &ResponseExamples) {
    let mut clients = BTreeSet::new();
    for (index, request) in record.requests.iter_mut().enumerate().rev() {
        if !request.is_ok() && clients.insert(request.client.clone()) && request.body.is_none() {
            let mut body = bodies.for_requests([index]).into_values().flatten().next();
            mask_body_credentials(&mut body);
            request.body = body.map(|text| one_line(&text, usize::MAX).as_str().into());
        }
    }
}

/// Returns a run error for each client whose `value` matched none of its successful responses.
pub(super) fn unmatched_values(scenario: &Scenario, record: &RunRecord) -> Vec<Invariant> {
    let readers = scenario.clients.iter().filter(|client| client.value.is_some());
    let unread = readers.filter_map(|client| {
        let name = &client.name.value;
        let requests =
            record.requests.iter().filter(|one| one.client.as_str() == name && one.is_ok());
        let count = requests.clone().count();
        let is_unread = count > 0 && requests.clone().all(|one| one.value.is_none());
        let detail = format!("`value` matches none of the {count} successful responses to {name}");
        is_unread.then(|| Check::ValuesAreRead.no_answer(detail))
    });
    unread.collect()
}
