//! What clients observed in each phase with a fault or a failed request.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::untrusted::list_names;
use squall_record::{FaultInterval, HttpResult, Outcome, RequestRecord, RunRecord};

use crate::operation;
use crate::time::{clock, span};

/// Maximum number of faults, and of kinds of errors, in one line.
const NAMES_MAX: usize = 3;

/// The name of the period that follows the last phase.
const ENDING: &str = "(afterwards)";

/// Returns the name and the outcome of each such phase:
/// `db killed; 30 of 35 requests failed (502) from 5.012 s to 12.300 s, and the next 80 succeeded`.
pub(crate) fn outcomes(record: &RunRecord) -> Vec<(&str, String)> {
    // Each experiment has its own line.
    if !record.experiments().is_empty() {
        return Vec::new();
    }

    let faults = record.fault_intervals();
    let mut counted = BTreeSet::new();
    let mut all = Vec::new();
    for phase in &record.summary.phases {
        let (indices, requests): (Vec<_>, Vec<_>) =
            record.phase_requests(phase).into_iter().unzip();
        counted.extend(indices);

        let own = faults.iter().filter(|it| {
            (phase.from_ms..phase.to_ms.max(phase.from_ms + 1)).contains(&(it.from_us / 1000))
        });
        let own = own.map(FaultInterval::describe);
        let names = list_names(Vec::from_iter(own).into_iter(), NAMES_MAX);
        let outcome = match describe_failures(record, &requests, phase.to_ms * 1000) {
            None if names.is_empty() => continue,
            Some(failures) if names.is_empty() => failures,
            failures => [names]
                .into_iter()
                .chain(failures.or_else(|| describe_successes(record, &requests)))
                .collect::<Vec<_>>()
                .join("; "),
        };
        all.push((phase.name.as_str(), outcome));
    }

    let end_us = record.summary.phases.last().map_or(u64::MAX, |it| it.to_ms * 1000);
    let later = record.requests.iter().enumerate();
    let later = later.filter(|(index, it)| it.sent_us >= end_us && !counted.contains(index));
    let later = Vec::from_iter(later.map(|(_, request)| request));
    all.extend(describe_failures(record, &later, u64::MAX).map(|failures| (ENDING, failures)));
    all
}

fn describe_successes(record: &RunRecord, requests: &[&RequestRecord]) -> Option<String> {
    let slowest = span(requests.iter().map(|it| it.latency_us).max()?);
    let count = requests.len();
    let noun = operation::noun(&record.requests);
    Some(format!("0 of {count} {noun}s failed, and the slowest took {slowest}"))
}

/// Describes how many of `requests` failed and how, and the later ones until the next fault. Their phase ends at
/// `end_us`.
fn describe_failures(
    record: &RunRecord,
    requests: &[&RequestRecord],
    end_us: u64,
) -> Option<String> {
    let failed = Vec::from_iter(requests.iter().filter(|it| it.has_failed()));
    let from = clock(failed.first()?.sent_us);

    let mut counts = BTreeMap::new();
    failed.iter().for_each(|it| *counts.entry(it.outcome).or_insert(0) += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let errors = match counts[..] {
        [(HttpResult::Reported(Outcome::Failed), _)] => String::new(),
        [(only, _)] => format!(" ({only})"),
        _ => format!(
            " ({})",
            list_names(counts.iter().map(|(error, count)| format!("{error}: {count}")), NAMES_MAX)
        ),
    };

    let last_us = failed.last()?.sent_us;
    let ended_us = failed.last()?.ended_us();
    let mut faults = record.events.iter().filter(|it| it.is_fault());
    let next_fault = faults.find(|it| it.at_us > ended_us || it.at_us >= end_us);
    let later = record.requests.iter().filter(|it| it.sent_us > last_us);
    let later = Vec::from_iter(
        later.take_while(|it| next_fault.is_none_or(|fault| it.ended_us() < fault.at_us)),
    );
    let recovery = match later.len() {
        0 => String::new(),
        _ if later.iter().any(|it| it.has_failed()) => ", and so did later ones".to_owned(),
        count => format!(", and the next {count} succeeded"),
    };

    let period = if failed.len() > 1 {
        format!("from {from} to {}", clock(last_us))
    } else {
        format!("at {from}")
    };
    let [count, all] = [failed.len(), requests.len()];
    let noun = operation::noun(&record.requests);
    Some(format!("{count} of {all} {noun}s failed{errors} {period}{recovery}"))
}
