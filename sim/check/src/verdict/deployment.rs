//! The check `requests-keep-working`: compares the errors during and after deployments with those of a redeploy.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use squall_record::{
    Failure, HttpResult, Invariant, Outcome, Property, PropertyKind, RequestRecord, State, Symptom,
};

use super::{CheckResult, ClientRules, Control, Run};

/// What follows the request in the name of a failure.
pub(super) const KEEPS_WORKING: &str = " keeps working";

/// An error may follow a disruption by twice as long as in the control, and by this time more.
const LAG_MARGIN_US: u64 = 1_000_000;

/// A deployment is slow if its downtime exceeds twice that of the control by this time.
const DOWNTIME_MARGIN_US: u64 = 3_000_000;

/// A rejection lasts if the last this many attempts of a request have it.
const LASTING_MIN: usize = 3;

const UNEXPECTED: HttpResult = HttpResult::Failure(Failure::Unexpected);

/// The effect of a run's deployments on its requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DeploymentImpact {
    /// Each kind of error, with its longest [`RequestError::lag_us`].
    errors: Vec<(ErrorKind, u64)>,
    downtime_us: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct ErrorKind {
    request: String,
    client: String,
    entry_point: String,
    result: HttpResult,
}

struct RequestError {
    /// An index into the run's requests.
    index: usize,
    kind: ErrorKind,
    /// The time from the last disruption to the client's previous request. That is when the client could first have
    /// seen a lasting effect, such as a lost session.
    lag_us: u64,
    /// True if its client ignores the status, or if it follows another fault.
    counts_only_if_lasting: bool,
}

pub(super) fn requests_keep_working(run: &Run<'_>) -> CheckResult {
    if !run.rules.requests_keep_working || run.deployed_us().is_none() {
        return CheckResult::Skipped;
    }
    let mut errors = errors(run);
    let lasting = lasting_rejections(run);
    errors.retain(|it| !it.counts_only_if_lasting || lasting.contains(&it.index));
    let control = match &run.controls.redeploy {
        Some(control) => &control.deployment,
        None if errors.is_empty() && downtime_us(run) < DOWNTIME_MARGIN_US => {
            return CheckResult::Passed;
        }
        None => return CheckResult::Needs(Control::Redeploy),
    };

    let mut violations = BTreeMap::<_, Vec<_>>::new();
    for error in errors.iter().filter(|it| !control.excuses(it)) {
        violations.entry((&error.kind.request, error.kind.result)).or_default().push(error);
    }
    let mut all = Vec::from_iter(violations.values().map(|errors| violation(errors, control)));
    all.sort_by_key(|it| it.blames[0]);
    if all.is_empty() { CheckResult::Passed } else { CheckResult::Failed(all) }
}

pub(super) fn describe_slow(run: &Run<'_>) -> Option<String> {
    let control_us = run.controls.redeploy.as_ref()?.deployment.downtime_us;
    let own_us = downtime_us(run);
    (own_us >= 2 * control_us + DOWNTIME_MARGIN_US).then(|| {
        let [own, control] = [own_us, control_us].map(|us| us as f64 / 1e6);
        format!("down for {own:.1} s, but {control:.1} s in a redeploy")
    })
}

/// Returns the indices of the declared checks that have no answer because a client has an `accepted` failure.
pub(super) fn unanswerable_checks(run: &Run<'_>, accepted: &[Invariant]) -> Vec<usize> {
    let clients = |result: &Invariant| {
        let requests = result.blames.iter().filter_map(|index| run.requests.get(*index));
        BTreeSet::from_iter(requests.map(|it| &it.client))
    };
    let broken = BTreeSet::from_iter(accepted.iter().flat_map(clients));
    let all = run.record.summary.invariants.iter().enumerate();
    let unanswered = all.filter(|(_, it)| it.passed.is_none() && !clients(it).is_disjoint(&broken));
    unanswered.map(|(index, _)| index).collect()
}

/// Returns the requests that a client has repeated until an `accepted` failure, and has not sent since.
pub(super) fn unsent_requests(run: &Run<'_>, accepted: &[Invariant]) -> Vec<String> {
    let name = |request| run.record.origin.describe_request(request);
    let mut all = BTreeSet::new();
    for &index in accepted.iter().filter_map(|it| it.blames.first()) {
        let (earlier, later) = run.requests.split_at(index);
        // The steps of a login are sent once.
        let mut seen = BTreeSet::new();
        let is_own = |it: &&RequestRecord| it.client == later[0].client;
        let mut repeated = BTreeSet::from_iter(
            earlier.iter().filter(is_own).map(name).filter(|it| !seen.insert(*it)),
        );
        later.iter().filter(is_own).for_each(|it| _ = repeated.remove(name(it)));
        all.extend(repeated);
    }
    all.into_iter().map(str::to_owned).collect()
}

impl DeploymentImpact {
    pub(super) fn new(run: &Run<'_>) -> Self {
        if run.deployed_us().is_none() {
            return Self::default();
        }
        let mut lags = BTreeMap::new();
        for RequestError { kind, lag_us, .. } in errors(run) {
            let longest_us = lags.entry(kind).or_insert(0);
            *longest_us = lag_us.max(*longest_us);
        }
        Self { errors: lags.into_iter().collect(), downtime_us: downtime_us(run) }
    }

    /// A request with a low rate may miss a short outage in the control, so the others of its entry point count too.
    fn excuses(&self, RequestError { kind, lag_us, .. }: &RequestError) -> bool {
        let mut same_entry = self.errors.iter().filter(|it| it.0.entry_point == kind.entry_point);
        if is_outage(kind.result) {
            return same_entry.any(|it| is_outage(it.0.result));
        }
        same_entry.filter(|it| it.0.result == kind.result).any(|(other, control_us)| {
            let is_server_error = matches!(kind.result, HttpResult::Status(500..));
            // A lost session affects whichever step of a flow is next.
            if other.request == kind.request || other.client == kind.client {
                *lag_us <= 2 * control_us + LAG_MARGIN_US
            } else {
                is_server_error && *lag_us <= LAG_MARGIN_US
            }
        })
    }
}

/// A client that is not strict records the status of a response that it rejects, such as a form with an error message.
fn error(request: &RequestRecord) -> Option<HttpResult> {
    let is_rejected = request.is_ok() && request.classify() != Outcome::Ok;
    request.has_failed().then_some(request.outcome).or(is_rejected.then_some(UNEXPECTED))
}

/// Returns true for a connection error, or for the statuses with which a proxy reports one.
fn is_outage(result: HttpResult) -> bool {
    match result {
        HttpResult::Status(status) => (502..=504).contains(&status),
        HttpResult::Failure(failure) => failure != Failure::Unexpected,
        HttpResult::Reported(_) => false,
    }
}

fn violation(errors: &[&RequestError], control: &DeploymentImpact) -> Invariant {
    let kind @ ErrorKind { request, result, .. } = &errors[0].kind;
    let count = match errors.len() {
        1 => "once".to_owned(),
        count => format!("{count} times"),
    };
    let when = if control.errors.iter().any(|it| it.0 == *kind) { "later than" } else { "but not" };
    Invariant {
        name: format!("{request}{KEEPS_WORKING}"),
        passed: Some(false),
        detail: format!("{request} fails {count} ({result}), {when} in a redeploy"),
        blames: errors.iter().map(|it| it.index).collect(),
        property: Some(Property { kind: PropertyKind::Default, location: None, example: None }),
        symptom: Some(Symptom { class: result.to_string(), ..Symptom::default() }),
        ..Invariant::default()
    }
}

/// Returns the requests of the clients that send load, with their indices.
fn load<'a>(run: &Run<'a>) -> impl Iterator<Item = (usize, &'a RequestRecord, &'a ClientRules)> {
    let clients = &run.rules.clients;
    run.requests.iter().enumerate().filter_map(|(index, request)| {
        let client = clients.iter().find(|it| it.name == request.client.as_str())?;
        let is_limited = request.outcome == HttpResult::Status(429);
        (!client.checks_effects && !is_limited).then_some((index, request, client))
    })
}

/// Returns the period from the first deployment to the first other fault.
fn compared_period(run: &Run<'_>) -> Range<u64> {
    let mut others = run.record.events.iter().filter(|it| it.is_fault() && !it.is_deployment());
    run.deployed_us().unwrap_or(u64::MAX)..others.next().map_or(u64::MAX, |it| it.at_us)
}

/// Returns the errors from the first deployment on.
fn errors(run: &Run<'_>) -> Vec<RequestError> {
    let period_us = compared_period(run);
    let disruptions = disruptions(run);
    let mut previous = BTreeMap::new();

    let errors = load(run).filter_map(|(index, request, client)| {
        let name = run.record.origin.describe_request(request);
        let previous_us = previous.insert((&client.name, name), request.sent_us).unwrap_or(0);
        let result = error(request).filter(|_| request.ended_us() >= period_us.start)?;

        let begun = disruptions.iter().filter(|it| it.start <= request.ended_us());
        let lag_us = previous_us.saturating_sub(begun.map(|it| it.end).max()?);
        let is_ignored = matches!(request.outcome, HttpResult::Status(it) if client.ignored_statuses.contains(&it));
        let entry_point = client.entry_point.clone();
        Some(RequestError {
            index,
            kind: ErrorKind { request: name.to_owned(), client: client.name.clone(), entry_point, result },
            lag_us,
            counts_only_if_lasting: is_ignored || request.ended_us() >= period_us.end,
        })
    });
    errors.collect()
}

/// Returns the indices of the requests that are rejected in the same way as all later ones of their kind.
fn lasting_rejections(run: &Run<'_>) -> BTreeSet<usize> {
    let mut attempts = BTreeMap::<_, Vec<_>>::new();
    for (index, request, _) in load(run) {
        let name = run.record.origin.describe_request(request);
        attempts.entry((&request.client, name)).or_default().push((index, error(request)));
    }

    let last = attempts.values().filter_map(|all| all.chunk_by(|a, b| a.1 == b.1).next_back());
    let lasting = last.filter(|it| {
        it.len() >= LASTING_MIN
            && matches!(it[0].1, Some(HttpResult::Status(400..500) | UNEXPECTED))
    });
    lasting.flatten().map(|(index, _)| *index).collect()
}

/// Returns the times of the deployments, and those at which a ready container is lost. If it is the last of its
/// service, the disruption lasts until another one is ready.
fn disruptions(run: &Run<'_>) -> Vec<Range<u64>> {
    let deployments = run.record.events.iter().filter(|it| it.is_deployment());
    let mut all = Vec::from_iter(deployments.map(|it| it.at_us..it.at_us));
    let jobs = run.record.completed_jobs();

    let mut ready = BTreeMap::new();
    let mut down = BTreeMap::new();
    for change in &run.record.changes {
        let lost = match &change.state {
            State::Pod(pod) if pod.ready && !pod.is_terminating() => {
                ready.insert(&pod.name, &pod.workload);
                all.extend(down.remove(&pod.workload).map(|from_us| from_us..change.at_us));
                continue;
            }
            State::Pod(pod) => &pod.name,
            State::PodGone { name } => name,
            State::Endpoints { .. } => continue,
        };
        if let Some(service) = ready.remove(lost).filter(|it| !jobs.contains(it.as_str())) {
            all.push(change.at_us..change.at_us);
            if !ready.values().any(|other| *other == service) {
                down.insert(service, change.at_us);
            }
        }
    }
    all
}

/// Returns the longest time from a request until it, or a later one of its kind, has succeeded.
fn downtime_us(run: &Run<'_>) -> u64 {
    let period_us = compared_period(run);
    let mut since = BTreeMap::new();
    let mut longest_us = 0;
    for (_, request, _) in load(run).filter(|it| period_us.contains(&it.1.ended_us())) {
        let key = (&request.client, run.record.origin.describe_request(request));
        let from_us = since.remove(&key).unwrap_or(request.sent_us);
        if run.is_error(request) {
            since.insert(key, from_us);
        } else {
            longest_us = longest_us.max(request.ended_us() - from_us);
        }
    }
    longest_us
}
