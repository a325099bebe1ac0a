//! Notes for the report that no expectation requested: containers that crashed, and failures
//! without faults.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::{Event, Invariant, Name, RunRecord, THE_SYSTEM_STARTS};
use squall_scenario::file::Scenario;

use super::run_check;
use crate::diagnosis;
use crate::evidence::{Evidence, FailedRequest};
use crate::examples::ResponseExamples;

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
    let body = || bodies.for_requests([index]).into_values().flatten().next();
    let request = FailedRequest {
        name: "last request".to_owned(),
        result: last.outcome,
        body: error.or_else(body).unwrap_or_default(),
        period_us: last.sent_us..=last.ended_us(),
    };
    let period = if fault_us.is_some() { "before the first fault" } else { "without any fault" };
    let note = format!("every request of {} failed {period}", last.client);
    let hosts = diagnosis::unhealthy_hosts(record, until_us);
    let note = diagnosis::with_log_errors(&note, record, &hosts, until_us);
    Some(format!("{note}\n{}", evidence.of_request(&request)))
}

/// Returns a note for each container that exited with an unexpected status and was not restarted.
pub(super) fn crashed_containers(record: &RunRecord) -> Vec<String> {
    let mut last: BTreeMap<&Name, i32> = BTreeMap::new();
    for timed in &record.events {
        match timed.event {
            Event::ContainerExited(status) => {
                last.insert(&timed.host, status);
            }
            Event::ContainerStarted => {
                last.remove(&timed.host);
            }
            _ => {}
        }
    }
    let failed = last.into_iter().filter(|(_, status)| !EXPECTED_STATUSES.contains(status));
    let texts = failed.map(|(name, status)| {
        let mut lines = record.log.output().rev();
        let output = lines.find(|line| line.host == *name && !line.text.trim().is_empty());
        let output =
            output.map_or(String::new(), |line| format!("; last output: {}", line.text.trim()));
        format!("{name} exited with status {status} and was not running at the end{output}")
    });
    texts.collect()
}

/// Exit codes for success, SIGKILL and SIGTERM.
pub(super) const EXPECTED_STATUSES: [i32; 3] = [0, 137, 143];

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
        is_unread.then(|| run_check("values-are-read", None, detail))
    });
    unread.collect()
}

/// Returns the cause if a generated scenario has no workload, and therefore no checks.
pub(super) fn missing_workload(scenario: &Scenario, record: &RunRecord) -> Option<Invariant> {
    let has_workload = !scenario.clients.is_empty() || scenario.provides_sdk();
    let summary = &record.summary;
    let has_checks = scenario.has_library_checks
        || !summary.invariants.is_empty()
        || !summary.unmet.is_empty()
        || summary.phases.iter().any(|phase| !phase.expectations.is_empty());
    let detail = "no service publishes a port for HTTP; add `ports` to one, or run your tests \
                  with `--test 'SERVICE: COMMAND'`";
    (scenario.is_generated() && !has_workload && !has_checks)
        .then(|| run_check("requests-are-sent", None, detail.to_owned()))
}
