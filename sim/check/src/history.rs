//! Runs the checkers of `squall-history` as invariants. Each submodule holds the parameters of one.

pub mod bank;
pub mod counter;
pub mod finishes;
pub mod keeps_fields;
pub mod linearizable;
pub mod list_append;
pub mod lock;
pub mod queue;
pub mod set;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use squall_history::{Anomaly, Entry, Finding, History, check_functions};
use squall_record::PlatformKind;
use squall_yaml::SingleOrMany;

use crate::prelude::*;
use crate::targets::is_called;

/// Maximum number of writes that a result lists for one anomaly.
const WRITES_MAX: usize = 1_000;

/// The metric of an inconclusive checker that counts the acknowledged writes that the final reads lack.
pub const MISSING_METRIC: &str = "missing";

/// Runs `checker` on the operations that have one of `functions` and were reported by a client or
/// container that matches `of`. An empty `of` matches all.
///
/// An inconclusive result blames the last request of each step of a source, if that has not succeeded.
pub fn check_history(
    run: &RunRecord,
    of: &SingleOrMany<String>,
    functions: &[&str],
    checker: impl FnOnce(&History<'_>) -> Finding,
) -> Result<InvariantResult, String> {
    let mut result =
        decide(run, &of.0, functions, checker).unwrap_or_else(InvariantResult::inconclusive);
    if result.passed.is_none() {
        let sources = sources(run, &of.0);
        let own =
            run.requests.iter().enumerate().filter(|(_, it)| sources.contains(it.client.as_str()));
        let mut last =
            BTreeMap::from_iter(own.map(|(index, it)| ((it.client.as_str(), &it.step), index)));
        last.retain(|_, index| run.requests[*index].classify() != Outcome::Ok);
        result.blames = last.into_values().collect();
    }
    Ok(result)
}

/// Returns the clients and containers that have reported an operation, and match `of`.
fn sources<'a>(run: &'a RunRecord, of: &[String]) -> BTreeSet<&'a str> {
    let reported = run.requests.iter().filter(|one| one.operation.is_some());
    let mut all = BTreeSet::from_iter(reported.map(|one| one.client.as_str()));
    all.retain(|name| of.is_empty() || of.iter().any(|pattern| is_called(run, name, pattern)));
    all
}

fn decide(
    run: &RunRecord,
    of: &[String],
    functions: &[&str],
    checker: impl FnOnce(&History<'_>) -> Finding,
) -> Result<InvariantResult, String> {
    let mut history = select(run, of, functions)?;
    let finding = check_functions(&history, functions, checker);
    history.entries.retain(|entry| functions.contains(&entry.f.as_str()));
    let counts = finding.counts().into_iter();
    let result = match finding {
        Finding::Valid(detail) => {
            let successful = history.entries.iter().filter(|entry| entry.outcome == Outcome::Ok);
            let last_us = successful.map(|entry| entry.completed_us).max();
            match requests::faults_us(run).next().filter(|at_us| last_us < Some(*at_us)) {
                Some(at_us) => InvariantResult::inconclusive(format!(
                    "{detail}, but no operation succeeded after the first fault, at {}",
                    seconds(at_us)
                )),
                None => InvariantResult::pass(detail),
            }
        }
        Finding::Invalid(anomalies) => failure(run, &history, anomalies),
        Finding::Inconclusive(reason) => InvariantResult::inconclusive(reason),
        Finding::Missing { reason, count } => {
            InvariantResult::inconclusive(reason).metric(MISSING_METRIC, count)
        }
    };
    let result = result.metric("operations", history.entries.len());
    Ok(counts.fold(result, |result, (class, count)| result.metric(class, count)))
}

/// Returns the operations of the sources that match `of`, if one with `functions` succeeded.
fn select<'a>(
    run: &'a RunRecord,
    of: &[String],
    functions: &[&str],
) -> Result<History<'a>, String> {
    let (all, clients) = (sources(run, &[]), sources(run, of));
    if all.is_empty() {
        let f = functions.first().unwrap_or(&"read");
        return Err(format!(
            "no operations were reported; give a client an `operation`, or print a line such as \
             {{\"process\":0,\"type\":\"invoke\",\"f\":\"{f}\",\"value\":…}} before each request, \
             and one with the `type` ok, fail or info after it"
        ));
    } else if clients.is_empty() {
        return Err(format!(
            "`of` ({}) matches no source of operations; they were reported by: {}",
            of.join(", "),
            Vec::from_iter(all).join(", ")
        ));
    }
    let history = History::new(&run.requests, |one| clients.contains(one.client.as_str()));
    let mut known = history.entries.iter().filter(|one| functions.contains(&one.f.as_str()));
    if known.clone().any(|entry| entry.outcome == Outcome::Ok) {
        return Ok(history);
    }
    let by = if of.is_empty() { String::new() } else { format!(" of {}", of.join(", ")) };
    let seen: BTreeSet<&str> = history.entries.iter().map(|one| one.operation.f.as_str()).collect();
    let error = known.find_map(|one| Some(format!("; {one} failed: {}", one.error.as_ref()?)));
    Err(format!(
        "no successful operation{by} has the `f` {}; the history has: {}{}",
        functions.join(" or "),
        Vec::from_iter(seen).join(", "),
        error.unwrap_or_default()
    ))
}

/// Describes the most severe anomaly that timing cannot have caused, and counts the rest.
fn failure(run: &RunRecord, history: &History<'_>, mut anomalies: Vec<Anomaly>) -> InvariantResult {
    anomalies.sort_by_cached_key(|anomaly| timing_problem(run, history, anomaly).is_some());
    let confirmed = anomalies.iter().filter(|one| timing_problem(run, history, one).is_none());
    let confirmed = Vec::from_iter(confirmed.map(|one| squall_record::Anomaly {
        kind: one.kind,
        class: one.class.to_owned(),
        count: one.count,
        writes: BTreeSet::from_iter(&one.writes).into_iter().take(WRITES_MAX).copied().collect(),
    }));
    let mut anomalies = anomalies.into_iter();
    let first = anomalies.next().unwrap_or_default();
    let mut detail = format!("{} {}: {}", first.count, first.class, first.detail);
    let others: Vec<_> = anomalies.map(|one| format!("{} {}", one.count, one.class)).collect();
    if !others.is_empty() {
        detail += &format!("; also {}", others.join(", "));
    }
    let result = match timing_problem(run, history, &first) {
        Some(problem) => InvariantResult::inconclusive(format!("{problem}; unconfirmed: {detail}")),
        None => InvariantResult::fail(detail),
    };
    InvariantResult { cycle: first.cycle, anomalies: confirmed, ..result.blame(first.operations) }
}

/// Returns the reason why the order of operations that `anomaly` depends on is unreliable, if it is.
/// A program's operations are timestamped when Squall receives its output.
fn timing_problem(run: &RunRecord, history: &History<'_>, anomaly: &Anomaly) -> Option<String> {
    let first = history.entries.first().filter(|_| anomaly.depends_on_timing)?;
    history.entries.iter().find(|entry| entry.source != first.source)?;
    let (cited, mut others): (Vec<&Entry<'_>>, Vec<_>) =
        history.entries.iter().partition(|entry| anomaly.operations.contains(&entry.id));
    // A source that is not cited may have reported the explanation late.
    others.retain(|entry| cited.iter().all(|one| one.source != entry.source));
    let requests = cited.iter().chain(&others).map(|entry| &run.requests[entry.id]);
    let reported = requests.filter(|one| matches!(one.outcome, HttpResult::Reported(_)));
    if let Some(request) = reported.clone().find(|one| one.is_ok() && one.latency_us == 0) {
        return Some(format!(
            "an operation of {} has zero latency, so its output may be buffered: flush after each line",
            request.client
        ));
    }
    let platform = run.summary.platform;
    (platform != PlatformKind::Simulation && reported.count() > 0)
        .then(|| format!("the order of operations from different programs is not exact {platform}"))
}
