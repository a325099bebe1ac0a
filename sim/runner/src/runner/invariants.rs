//! Checks the invariants of a scenario. Only history checkers see what follows the scenario: healing,
//! the quiet period and the final reads.

use squall_check::{CheckedRun, check_run};
use squall_record::{Event, Invariant, RequestRecord, RunRecord};
use squall_scenario::file::Scenario;
use squall_workload::client;

/// Returns the results of the invariants. `record` is unchanged afterwards.
pub(super) fn check(scenario: &Scenario, record: &mut RunRecord) -> Vec<Invariant> {
    let is_ignored = |request: &RequestRecord| client::is_ignored(&scenario.clients, request);
    let check_kind = |record: &RunRecord, checks_history: bool| {
        let mut selected = scenario.invariants.clone();
        selected.retain(|one| one.checks_history() == checks_history);
        check_run(&selected, CheckedRun::new(record).ignoring(&is_ignored)).into_iter()
    };
    let mut checkers = check_kind(record, true);
    let end = record.events.iter().find(|one| one.event == Event::ScenarioEnded);
    let end_us = end.map_or(u64::MAX, |one| one.at_us);
    let requests = split_after(&mut record.requests, end_us, |one| one.sent_us);
    let events = split_after(&mut record.events, end_us, |one| one.at_us);
    let changes = split_after(&mut record.changes, end_us, |one| one.at_us);
    let mut others = check_kind(record, false);
    record.requests.extend(requests);
    record.events.extend(events);
    record.changes.extend(changes);
    let results = scenario
        .invariants
        .iter()
        .filter_map(|one| if one.checks_history() { checkers.next() } else { others.next() });
    results.collect()
}

/// Removes and returns the items that are later than `end_us`.
fn split_after<T>(items: &mut Vec<T>, end_us: u64, at_us: impl Fn(&T) -> u64) -> Vec<T> {
    let count = items.partition_point(|item| at_us(item) <= end_us);
    items.split_off(count)
}
