//! The impact of each fault: how requests fared while it was active, and how quickly the system
//! recovered.
//!
//! An outage is a fault that stops a whole host. The effects of concurrent faults are included.

use squall_record::{Event, IneffectiveFault, RequestRecord, RunRecord, TimedEvent};

use crate::operation;
use crate::time::span;

/// Maximum number of outages listed.
pub(crate) const MAX: usize = 20;

/// The placeholder host name under which link faults are recorded.
const NETWORK: &str = "network";

/// One fault and its impact on clients.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FaultImpact {
    pub(crate) at_us: u64,
    /// Number of requests that failed while the fault was active.
    pub(crate) failed: usize,
    is_outage: bool,
    /// The row label: `without db`.
    pub(crate) label: String,
    /// The impact: `35% of the requests fail, recovered 0.6 s after it was restored`. In a run
    /// without requests, the fault's duration if it ended.
    pub(crate) description: String,
    /// False if the fault affected nothing.
    pub(crate) is_conclusive: bool,
}

/// Returns the impact of each outage, in time order.
pub(crate) fn impacts(record: &RunRecord) -> Vec<FaultImpact> {
    let mut all = all_impacts(record);
    all.retain(|one| one.is_outage);
    all
}

/// Returns the impact of each fault of any kind, in time order.
pub(crate) fn all_impacts(record: &RunRecord) -> Vec<FaultImpact> {
    let faults = record.events.iter().enumerate().filter(|(_, one)| one.is_fault());
    faults.map(|(index, fault)| impact_of_fault(record, index, fault)).collect()
}

fn impact_of_fault(record: &RunRecord, index: usize, fault: &TimedEvent) -> FaultImpact {
    let later = &record.events[index + 1..];
    let is_outage = fault.event.stops_processes();
    let back_us = later.iter().find(|one| undoes(one, fault)).map(|one| one.at_us);
    let label = match back_us {
        _ if !is_outage && fault.host.as_str() == NETWORK => fault.event.to_string(),
        _ if !is_outage => format!("{}: {}", fault.host, fault.event),
        Some(_) => format!("without {}", fault.host),
        // No step restored the host, but it may have restarted automatically.
        None => format!("{} {}", fault.host, fault.event),
    };
    let ineffective = find_ineffective(record, fault);
    let (failed, description) = match ineffective {
        Some(one) => (0, format!("inconclusive: {}", one.why)),
        None if record.requests.is_empty() => {
            let duration =
                back_us.map(|us| format!("for {}", span(us.saturating_sub(fault.at_us))));
            (0, duration.unwrap_or_default())
        }
        None => {
            let next = later.iter().find(|one| one.is_fault() && one.at_us > fault.at_us);
            effect(record, fault, back_us, next.map(|one| one.at_us))
        }
    };
    let is_conclusive = ineffective.is_none();
    FaultImpact { at_us: fault.at_us, failed, is_outage, label, description, is_conclusive }
}

/// Returns true if `step` undoes `fault`. Targeting the same host is not sufficient.
fn undoes(step: &TimedEvent, fault: &TimedEvent) -> bool {
    let ends_it = fault.begins.is_some_and(|it| step.ends.contains(&it));
    if !fault.event.stops_processes() {
        return ends_it;
    }
    step.host == fault.host
        && match step.event {
            Event::Started | Event::RestartRequested | Event::Scaled(_) => true,
            Event::Uncordoned => fault.event == Event::Drained,
            _ => step.is_repair() && ends_it,
        }
}

fn find_ineffective<'a>(record: &'a RunRecord, fault: &TimedEvent) -> Option<&'a IneffectiveFault> {
    let mut phases = record.summary.phases.iter();
    let phase =
        phases.find(|phase| (phase.from_ms..phase.to_ms).contains(&(fault.at_us / 1000)))?;
    let host = fault.host.as_str();
    phase.ineffective_faults.iter().find(|one| match &fault.event {
        // The reason for a host fault starts with the names of its hosts.
        Event::Fault(text) => one.what == *text && (host == NETWORK || one.why.contains(host)),
        _ => one.what == host,
    })
}

/// Counts the failed requests and describes what clients observed between a fault and the next one.
fn effect(
    record: &RunRecord,
    fault: &TimedEvent,
    back_us: Option<u64>,
    next_us: Option<u64>,
) -> (usize, String) {
    let between = |from_us: u64, to_us: Option<u64>| -> &[RequestRecord] {
        let place = |us: u64| record.requests.partition_point(|one| one.sent_us < us);
        let to = to_us.map_or(record.requests.len(), place);
        &record.requests[place(from_us).min(to)..to]
    };
    let mut meanwhile = Vec::from_iter(between(fault.at_us, back_us.or(next_us)));
    if !fault.event.stops_processes() {
        // A fault such as a connection reset affects only the requests in flight.
        let earlier = between(0, Some(fault.at_us)).iter();
        meanwhile.extend(earlier.filter(|one| one.ended_us() > fault.at_us));
    }
    let noun = operation::noun(&record.requests);
    let failed = meanwhile.iter().filter(|one| !one.is_ok()).count();
    let Some(slowest_us) = meanwhile.iter().map(|one| one.latency_us).max() else {
        return (0, format!("no {noun}s were sent during the fault"));
    };
    let seen = match failed {
        0 => format!("no {noun} fails, the slowest takes {}", span(slowest_us)),
        failed => format!("{} of the {noun}s fail", percent(failed, meanwhile.len())),
    };
    // Recovery cannot be measured if another fault has started by then.
    let Some(back_us) = back_us.filter(|back| next_us.is_none_or(|next| next > *back)) else {
        return (failed, seen);
    };
    // Exclude requests still in flight at the next fault, which may have caused their failure.
    let is_over =
        |one: &&RequestRecord| next_us.is_none_or(|next| one.sent_us + one.latency_us < next);
    let after: Vec<&RequestRecord> = between(back_us, next_us).iter().filter(is_over).collect();
    let Some(last) = after.iter().rposition(|one| !one.is_ok()) else {
        return match failed {
            0 => (0, seen),
            _ => (failed, format!("{seen}, none after it was restored")),
        };
    };
    // Reported operations also fail without a fault, as in a conflict, so the last failure does not
    // mark the recovery.
    if after.iter().all(|one| operation::is_reported(one))
        && let Some(first_us) =
            after.iter().filter(|one| one.is_ok()).map(|one| one.ended_us()).min()
    {
        let delay = span(first_us.saturating_sub(back_us));
        return (failed, format!("{seen}, first success {delay} after it was restored"));
    }
    let description = match after.get(last + 1) {
        Some(well) => {
            let well = span(well.sent_us.saturating_sub(back_us));
            format!("{seen}, recovered {well} after it was restored")
        }
        None => format!("{seen}, not recovered after it was restored"),
    };
    (failed, description)
}

/// Formats a percentage without rounding to 0% or 100%.
pub(crate) fn percent(part: usize, of: usize) -> String {
    match (100.0 * part as f64 / of as f64).round() {
        0.0 => "less than 1%".to_owned(),
        100.0 if part < of => "more than 99%".to_owned(),
        percent => format!("{percent}%"),
    }
}
