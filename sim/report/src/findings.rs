//! Ranks what a run found: lost and duplicated writes, then the impact of each fault.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use squall_record::{FaultInterval, Name, Pods, RequestRecord, RunRecord};

use crate::exposure::FaultExposure;
use crate::outages::FaultImpact;
use squall_record::untrusted::one_line;

/// Minimum latency at which a request is slow.
const SLOW_US: u64 = 1_000_000;

/// Failures within this time after a fault do not show that the system has not recovered.
const RECOVERY_US: u64 = 5_000_000;

/// Maximum length of a check's name in a finding.
const NAME_CHARS_MAX: usize = 40;

/// The classes of findings, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FindingSeverity {
    LostWrite,
    DuplicatedWrite,
    NoRecovery,
    Errors,
    Latency,
    NoErrors,
    Untested,
}

pub(crate) struct RankedFinding {
    pub(crate) severity: FindingSeverity,
    /// The fault or the check.
    pub(crate) subject: String,
    pub(crate) description: String,
}

/// Returns the findings, worst first.
pub(crate) fn ranked(record: &RunRecord, mut impacts: Vec<FaultImpact>) -> Vec<RankedFinding> {
    let mut findings = Vec::new();
    let classes =
        [("lost", FindingSeverity::LostWrite), ("duplicated", FindingSeverity::DuplicatedWrite)];
    for (class, severity) in classes {
        for check in record.summary.invariants.iter().filter(|one| one.passed == Some(false)) {
            let count = check.metrics.get(class).filter(|count| **count > 0);
            findings.extend(count.map(|count| RankedFinding {
                severity,
                subject: one_line(&check.name, NAME_CHARS_MAX),
                description: format!("{count} {class}; see CHECKS"),
            }));
        }
    }
    impacts.sort_by_key(|one| {
        let slowest_us = if one.severity == FindingSeverity::Latency { one.slowest_us } else { 0 };
        (one.severity, Reverse((one.failed, slowest_us)))
    });
    findings.extend(impacts.into_iter().map(|one| RankedFinding {
        severity: one.severity,
        subject: one.label,
        description: one.description,
    }));
    findings.sort_by_key(|one| one.severity);
    findings
}

/// Returns the services without traffic that a fault targets. The peers of a link fault count only if
/// none of them had traffic.
pub(crate) fn targets_without_traffic<'a>(
    record: &'a RunRecord,
    fault: &FaultInterval<'_>,
) -> Vec<&'a str> {
    let (pods, no_traffic) = (Pods::new(&record.changes), &record.summary.scope.no_traffic);
    let find = |name: &Name| no_traffic.get(pods.service(name.as_str())).map(String::as_str);
    let targets = fault.events().flat_map(|one| one.targets.iter().chain([&one.host]));
    let mut all = BTreeSet::from_iter(targets.filter_map(find));
    let peers: Option<Vec<_>> = fault.event.peers.iter().map(find).collect();
    all.extend(peers.into_iter().flatten());
    all.into_iter().collect()
}

impl FindingSeverity {
    /// Classifies a fault by the `requests` that were exposed to it.
    pub(crate) fn new(
        record: &RunRecord,
        exposure: &FaultExposure<'_>,
        requests: &[&RequestRecord],
    ) -> Self {
        if requests.is_empty() {
            Self::Untested
        } else if requests.iter().any(|one| !one.is_ok()) {
            if has_recovered(record, exposure) { Self::Errors } else { Self::NoRecovery }
        } else if requests.iter().any(|one| one.latency_us >= SLOW_US) {
            Self::Latency
        } else if targets_without_traffic(record, &exposure.fault).is_empty() {
            Self::NoErrors
        } else {
            Self::Untested
        }
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::LostWrite => "lost write",
            Self::DuplicatedWrite => "duplicate",
            Self::NoRecovery => "no recovery",
            Self::Errors => "errors",
            Self::Latency => "latency",
            Self::NoErrors => "no errors",
            Self::Untested => "untested",
        }
    }
}

/// Returns false if the last request of a client before the next fault failed, well after the end of
/// this one.
fn has_recovered(record: &RunRecord, exposure: &FaultExposure<'_>) -> bool {
    let Some(end_us) = exposure.fault.restored_us.or(exposure.fault.to_us) else {
        return true;
    };
    let after = record.requests.iter().filter(|one| {
        one.sent_us >= end_us.saturating_add(RECOVERY_US)
            && one.ended_us() < exposure.next_us
            && !one.is_reported()
            && !exposure.disregards(one)
    });
    BTreeMap::from_iter(after.map(|one| (&one.client, one.is_ok()))).values().all(|is_ok| *is_ok)
}

#[cfg(test)]
mod tests {
    use squall_record::{HttpResult, Invariant, ProcessAction, TimedEvent};

    use super::*;

    #[test]
    fn findings_are_ranked_and_earlier_failures_are_not_attributed_to_a_fault() {
        // One request per second. Each host is down for 5 s: a at 10 s, b at 30 s, and so on.
        let requests = (0..100_u64).map(|second| {
            let status = if (50..55).contains(&second) || second >= 70 { 503 } else { 200 };
            let latency_us = if second == 31 { 2_000_000 } else { 10 };
            RequestRecord::new(
                "load".into(),
                second * 1_000_000 + 1,
                latency_us,
                HttpResult::Status(status),
            )
        });
        let hosts = ["a", "b", "c", "d", "e"];
        let events = hosts.iter().zip(0_u64..).flat_map(|(host, index)| {
            [(10, ProcessAction::Kill), (15, ProcessAction::Start)].map(|(second, action)| {
                TimedEvent::new((20 * index + second) * 1_000_000, host, action.into())
            })
        });
        let (requests, events) = (requests.collect(), events.collect());
        let mut record = RunRecord { requests, events, ..RunRecord::default() };
        record.summary.invariants.push(Invariant {
            name: "set".to_owned(),
            passed: Some(false),
            metrics: [("lost".to_owned(), 1), ("duplicated".to_owned(), 2)].into(),
            ..Invariant::default()
        });
        let findings = ranked(&record, crate::outages::all_impacts(&record));
        let rows = findings.iter().map(|one| format!("{}: {}", one.severity.label(), one.subject));
        let expected = [
            "lost write: set",
            "duplicate: set",
            "no recovery: without d",
            "errors: without c",
            "latency: without b",
            "no errors: without a",
            "untested: without e",
        ];
        assert_eq!(Vec::from_iter(rows), expected);

        record.summary.scope.no_traffic.insert("a".to_owned());
        let impact = crate::outages::all_impacts(&record).remove(0);
        assert_eq!(impact.severity, FindingSeverity::Untested);
        assert_eq!(impact.description, "no traffic: a");
    }
}
