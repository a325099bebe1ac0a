//! Summarizes client impact for the headline. The verdict alone omits it: a run can pass while many
//! requests fail.

use squall_record::{RequestRecord, RunRecord};

use crate::exposure::{FaultExposure, exposures};
use crate::operation;
use crate::outages::find_ineffective;
use crate::time::span;

/// Maximum number of hosts named in the headline.
const NAMED_MAX: usize = 3;

/// Minimum latency at which a request is reported as slow.
const SLOW_US: u64 = 1_000_000;

/// Returns a summary such as `51 of 140 requests failed while db was down`. If no request failed,
/// describes a request that was much slower than those sent while all hosts were up. Returns `None`
/// if clients were not affected.
pub(crate) fn summarize(record: &RunRecord) -> Option<String> {
    let mut outages = exposures(record);
    outages.retain(|one| one.fault.is_outage() && find_ineffective(record, &one.fault).is_none());
    let requests = record.counted_requests();
    let noun = operation::noun(&record.requests);
    let failed: Vec<&RequestRecord> = requests.clone().filter(|one| !one.is_ok()).collect();
    if failed.is_empty() {
        let (during, other): (Vec<&RequestRecord>, Vec<&RequestRecord>) =
            requests.partition(|one| outages.iter().any(|outage| outage.includes(one)));
        let slowest = during.into_iter().max_by_key(|one| one.latency_us)?;
        let baseline_us = other.iter().map(|one| one.latency_us).max().unwrap_or(0);
        let is_slow = slowest.latency_us >= SLOW_US.max(2 * baseline_us);
        let targets = while_down_clause(&outages, &[slowest]);
        let article = if noun == "operation" { "an" } else { "a" };
        return is_slow
            .then(|| format!("{article} {noun} took {}{targets}", span(slowest.latency_us)));
    }
    let (count, all) = (failed.len(), requests.count());
    let plural = if all == 1 { "" } else { "s" };
    let during = failed.iter().copied();
    let during = during.filter(|one| outages.iter().any(|outage| outage.includes(one)));
    let during: Vec<&RequestRecord> = during.collect();
    let targets = while_down_clause(&outages, &during);
    let part = match during.len() {
        part if part == 0 || part == count => String::new(),
        part => format!(", {part} of them"),
    };
    Some(format!("{count} of {all} {noun}{plural} failed{part}{targets}"))
}

/// Returns ` while db or cache was down`, naming the hosts that were down during any of these
/// requests.
fn while_down_clause(outages: &[FaultExposure<'_>], requests: &[&RequestRecord]) -> String {
    let mut names: Vec<&str> = Vec::new();
    for outage in outages.iter().filter(|outage| requests.iter().any(|one| outage.includes(one))) {
        for name in outage.fault.events().map(|one| one.host.as_str()) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    match &names[..] {
        [] => String::new(),
        [one] => format!(" while {one} was down"),
        [all @ .., last] if all.len() < NAMED_MAX => {
            format!(" while {} or {last} was down", all.join(", "))
        }
        _ => format!(" while some of {} services were down", names.len()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use squall_record::{HttpResult, ProcessAction, TimedEvent};

    use super::*;

    /// Returns the summary for one request per second with these latencies in seconds; a negative
    /// latency is a failure. `db` is down from 3 s to 5 s.
    fn summary_for(latencies: &[i64]) -> Option<String> {
        let requests = latencies.iter().zip(0..).map(|(latency, second)| {
            let outcome = HttpResult::Status(if *latency < 0 { 503 } else { 200 });
            let latency_us = latency.unsigned_abs() * 1_000_000;
            RequestRecord::new("load".into(), second * 1_000_000, latency_us, outcome)
        });
        let change = |at_s: u64, ready: bool| {
            json!({"at_us": at_s * 1_000_000, "state": {
                "kind": "pod", "name": "shop-db-1", "workload": "db", "status": "", "ready": ready, "restarts": 0,
            }})
        };
        let changes = json!([change(0, true), change(3, false), change(5, true)]);
        summarize(&RunRecord {
            requests: requests.collect(),
            events: vec![TimedEvent::new(3_000_000, "db", ProcessAction::Kill.into())],
            changes: serde_json::from_value(changes).unwrap(),
            ..RunRecord::default()
        })
    }

    #[test]
    fn summary_counts_the_requests_that_failed_while_a_host_was_down() {
        assert_eq!(summary_for(&[0, 0, 0, 0, 0, 0]), None);
        assert_eq!(
            summary_for(&[0, 0, 0, -1, 0]).unwrap(),
            "1 of 5 requests failed while db was down"
        );
        let both = "2 of 7 requests failed, 1 of them while db was down";
        assert_eq!(summary_for(&[0, 0, 0, 0, -1, 0, -1]).unwrap(), both);
        assert_eq!(summary_for(&[-1, 0, 0]).unwrap(), "1 of 3 requests failed");
        assert_eq!(summary_for(&[]), None);
    }

    #[test]
    fn slow_request_is_reported_only_if_slower_than_baseline() {
        assert_eq!(
            summary_for(&[0, 0, 0, 7, 0]).unwrap(),
            "a request took 7.00 s while db was down"
        );
        assert_eq!(summary_for(&[0, 0, 0, 7, 0, 0, 6]), None);
    }
}
