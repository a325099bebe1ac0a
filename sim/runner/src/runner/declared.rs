//! The properties that a scenario declares: registers them before a run, and completes the results
//! of all properties after it.

use std::collections::BTreeMap;

use regex::Regex;
use squall_check::targets::is_called;
use squall_record::{HttpResult, Invariant, Name, PropertyKind, RunRecord, Symptom};
use squall_scenario::file::client::ResponseCheck;
use squall_scenario::file::{Located, PhaseLength, PropertyCondition, Scenario, ScenarioClient};

use super::run_check;
use crate::journal::Reports;
use crate::properties::defaults;

/// Declares the scenario's properties, and starts searching the log for their patterns.
pub(super) fn register(scenario: &Scenario, reports: &mut Reports) {
    for property in &scenario.properties {
        let line = property.name.line;
        let location = (line > 0).then(|| format!("{}:{line}", scenario.file));
        reports.properties.entry(&property.name, property.kind).location = location;
        if let PropertyCondition::Log { pattern, .. } = &property.condition {
            // The scenario parser has validated the pattern.
            Regex::new(pattern).into_iter().for_each(|pattern| reports.search_log(pattern));
        }
    }
}

/// Returns the last time at which a check observed each host: through a request, an operation, a
/// command, a rollout or an assertion. `workloads` and the searched logs are observed until the end.
pub(super) fn observations(
    scenario: &Scenario,
    reports: &mut Reports,
    workloads: Vec<Name>,
    record: &RunRecord,
) -> BTreeMap<Name, u64> {
    let mut observed_us = std::mem::take(&mut reports.observed_us);
    let checked_us = requests_checked_until_us(scenario, record).unwrap_or(u64::MAX);
    for request in &record.requests {
        // Every client gets an entry, because without any entry, all traffic is an observation.
        let last_us = observed_us.entry(request.client.clone()).or_default();
        if request.sent_us <= checked_us {
            *last_us = request.ended_us().min(checked_us).max(*last_us);
        }
    }
    for (phase, checked) in scenario.phases.iter().zip(&record.summary.phases) {
        let PhaseLength::Rollout { target, .. } = &phase.length else { continue };
        let pods = record.pod_histories().into_keys();
        for pod in pods.filter(|pod| is_called(record, pod.as_str(), target)) {
            let last_us = observed_us.entry(pod.clone()).or_default();
            *last_us = (checked.to_ms * 1000).max(*last_us);
        }
    }
    let mut logs = Vec::from_iter(record.pod_histories().into_keys().cloned());
    logs.retain(|pod| {
        scenario.properties.iter().any(|property| match &property.condition {
            PropertyCondition::Log { services, .. } => is_selected(record, pod, services),
            PropertyCondition::Command { .. } => false,
        })
    });
    observed_us.extend(workloads.into_iter().chain(logs).map(|host| (host, u64::MAX)));
    observed_us
}

/// Returns the time after which no check reads the requests, or `None` if one reads them all.
fn requests_checked_until_us(scenario: &Scenario, record: &RunRecord) -> Option<u64> {
    let mut requests = scenario.clients.iter().flat_map(ScenarioClient::requests);
    let checks_responses =
        requests.any(|it| it.expect != ResponseCheck::default() || !it.capture.is_empty());
    let has_invariant = scenario.invariants.iter().any(|it| it.can_fail());
    if checks_responses || has_invariant || scenario.has_library_checks {
        return None;
    }
    let last = scenario.phases.iter().rposition(|phase| !phase.expect.is_empty());
    let unchecked = record.summary.phases.get(last.map_or(0, |last| last + 1))?;
    Some((unchecked.from_ms * 1000).saturating_sub(1))
}

/// Returns the results of all properties, and adds the unmet ones to the record. `end_us` is the
/// end of the run, before the system is torn down.
pub(super) fn finish(
    scenario: &Scenario,
    mut reports: Reports,
    end_us: u64,
    record: &mut RunRecord,
) -> Vec<Invariant> {
    for property in &scenario.properties {
        let PropertyCondition::Log { pattern, services } = &property.condition else {
            continue;
        };
        let matches = reports.log_matches(pattern);
        let matches =
            matches.filter(|it| it.at_us <= end_us && is_selected(record, &it.container, services));
        let first = matches.min_by_key(|line| line.at_us).cloned();
        let state = reports.properties.entry(&property.name, property.kind);
        match first {
            Some(line) => {
                let holds = property.kind != PropertyKind::Unreachable;
                let message = line.details.as_str().unwrap_or_default().to_owned();
                let symptom = Some(Symptom { message, ..Symptom::default() });
                state.evaluate(holds, format!("a log line matches `{pattern}`"), line, symptom);
            }
            None => state.skip(format!("no log line matches `{pattern}`")),
        }
    }
    let excuses =
        defaults::evaluate(&scenario.default_properties, record, end_us, &mut reports.properties);
    record.summary.notes.extend(excuses);
    let (mut results, mut unmet) = reports.properties.into_results();
    let (tests, skipped) = reports.tests.into_results(record);
    results.extend(tests);
    unmet.extend(skipped);
    // Reports describe the first failed check.
    results.sort_by_key(|one| {
        one.symptom.as_ref().map_or((false, false), |it| (it.has_failed_tests, it.is_during_fault))
    });
    let summary = &mut record.summary;
    // Scenarios that do not use properties list a default property only if it fails.
    let is_listed = scenario.provides_sdk();
    results.retain(|one| is_listed || !one.is_passed_default());
    summary.unmet = unmet;
    if let Some(reason) = reports.first_invalid {
        results.push(run_check("messages-are-valid", None, reason));
    }
    let has_history =
        record.requests.iter().any(|one| matches!(one.outcome, HttpResult::Reported(_)));
    if has_history && !scenario.invariants.iter().any(|one| one.checks_history()) {
        let note = "the reported operations were not checked; add a checker to the scenario, such as `invariants: [linearizable]`";
        summary.notes.push(note.to_owned());
    }
    if reports.has_evaluations && !reports.has_declarations {
        let note =
            "there is no assertion catalog, so assertions that were never reached cannot be listed";
        summary.notes.push(note.to_owned());
    }
    results
}

/// Returns true if a host matches one of the patterns in `services`, or if there are none.
fn is_selected(record: &RunRecord, host: &Name, services: &[Located<String>]) -> bool {
    services.is_empty() || services.iter().any(|name| is_called(record, host.as_str(), name))
}
