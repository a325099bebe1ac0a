//! Response counts per backend and per database, in time buckets.

use std::collections::BTreeMap;

use serde::Serialize;
use squall_record::{Name, RequestRecord, RunRecord};

/// Maximum number of time buckets.
const COLUMNS_MAX: u64 = 150;

/// Candidate bucket widths, in milliseconds.
const STEPS_MS: [u64; 7] = [1000, 2000, 5000, 10_000, 30_000, 60_000, 600_000];

/// Number of chart colours. Each of the busiest servers has its own colour, and all other servers
/// share the last one.
const SERVERS_MAX: usize = 7;

/// The number of responses from each backend or database per time bucket.
#[derive(Debug, Serialize)]
pub(super) struct ServedCounts<'a> {
    by: &'static str,
    from: u64,
    step: u64,
    servers: Vec<Server<'a>>,
    failed: Vec<u32>,
}

#[derive(Debug, Serialize)]
struct Server<'a> {
    name: &'a str,
    counts: Vec<u32>,
}

type NameFn = fn(&RequestRecord) -> Option<&Name>;

impl<'a> ServedCounts<'a> {
    /// Returns counts by backend and by database if the responses name them, otherwise total
    /// counts.
    pub(super) fn from_record(record: &'a RunRecord) -> Vec<Self> {
        let kinds: [(_, NameFn); 2] = [
            ("backend", |request| request.backend.as_ref()),
            ("database", |request| request.database.as_ref()),
        ];
        let is_reported =
            |name_of: &NameFn| record.requests.iter().any(|request| name_of(request).is_some());
        let reported = kinds.iter().filter(|(_, name_of)| is_reported(name_of));
        let mut all: Vec<Self> =
            reported.map(|(by, name_of)| Self::grouped_by(record, by, *name_of)).collect();
        if all.is_empty() && !record.requests.is_empty() {
            all.push(Self::grouped_by(record, "", |_| None));
        }
        all
    }

    fn grouped_by(record: &'a RunRecord, by: &'static str, name_of: NameFn) -> Self {
        let phases = &record.summary.phases;
        let from_ms = phases.first().map_or(0, |phase| phase.from_ms);
        let to_ms = phases.last().map_or(0, |phase| phase.to_ms);
        // The quiet period and the final reads follow the last phase.
        let to_ms = record.requests.iter().fold(to_ms, |max, it| max.max(it.sent_us / 1000));
        let long_enough = |step: &&u64| (to_ms - from_ms) / **step <= COLUMNS_MAX;
        let step_ms = STEPS_MS.iter().find(long_enough).unwrap_or(&3_600_000);
        let columns = (to_ms - from_ms).div_ceil(*step_ms).max(1) as usize;
        let mut totals: BTreeMap<&str, u64> = BTreeMap::new();
        let name = |request: &'a RequestRecord| name_of(request).map_or("ok", Name::as_str);
        for request in record.requests.iter().filter(|request| request.is_ok()) {
            *totals.entry(name(request)).or_default() += 1;
        }
        let mut order: Vec<(&str, u64)> = totals.into_iter().collect();
        order.sort_by_key(|(_, total)| std::cmp::Reverse(*total));
        let mut names: Vec<&str> = order.iter().map(|(name, _)| *name).collect();
        let has_others = names.len() > SERVERS_MAX;
        names.truncate(SERVERS_MAX - usize::from(has_others));
        names.sort_unstable();
        if has_others {
            names.push("others");
        }
        let mut servers: Vec<Server<'_>> =
            names.iter().map(|name| Server { name, counts: vec![0; columns] }).collect();
        let mut failed = vec![0; columns];
        for request in &record.requests {
            let column = request.sent_us.saturating_sub(from_ms * 1000) / (step_ms * 1000);
            let column = (column as usize).min(columns - 1);
            if !request.is_ok() {
                failed[column] += 1;
                continue;
            }
            let index = names.iter().position(|other| *other == name(request));
            let index = index.unwrap_or(names.len() - 1);
            servers[index].counts[column] += 1;
        }
        Self { by, from: from_ms * 1000, step: step_ms * 1000, servers, failed }
    }
}
