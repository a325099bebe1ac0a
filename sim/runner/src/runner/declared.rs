//! The properties that a scenario declares: registers them before a run, and completes the results
//! of all properties after it.

use regex::Regex;
use squall_record::{HttpResult, Invariant, PropertyKind, RunRecord};
use squall_scenario::file::{PropertyCondition, Scenario};

use super::run_check;
use crate::journal::Reports;
use crate::properties::exits;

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
        let matches = reports.log_matches(pattern).filter(|line| {
            let is_from = |name: &str| {
                squall_check::targets::is_called(record, line.container.as_str(), name)
            };
            line.at_us <= end_us
                && (services.is_empty() || services.iter().any(|name| is_from(name)))
        });
        let first = matches.min_by_key(|line| line.at_us).cloned();
        let state = reports.properties.entry(&property.name, property.kind);
        match first {
            Some(line) => {
                let holds = property.kind != PropertyKind::Unreachable;
                state.evaluate(holds, format!("a log line matches `{pattern}`"), line);
            }
            None => state.skip(format!("no log line matches `{pattern}`")),
        }
    }
    exits::evaluate(&scenario.default_properties, record, end_us, &mut reports.properties);
    let summary = &mut record.summary;
    let (mut results, unmet) = reports.properties.into_results();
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
