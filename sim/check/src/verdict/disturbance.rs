//! The periods in which a system is not quiet.

use squall_record::{Fault, HttpResult, Name, Pod, RequestRecord};

use super::frequency::{Class, Counted};
use super::run::{Exit, ONGOING};
use super::{ExitRule, Run};

pub(super) struct Disturbance<'a> {
    /// The service or the client.
    pub(super) subject: &'a str,
    pub(super) from_us: u64,
    pub(super) to_us: u64,
    pub(super) kind: DisturbanceKind<'a>,
}

pub(super) enum DisturbanceKind<'a> {
    /// An exit with an error. It lasts until the container starts again.
    Exit(Exit<'a>),
    /// A container is not running, or fails its health check or readiness probe.
    Unready(&'a Pod),
    /// The request with this index failed. It lasts until the client's next request. A main process that
    /// reports operations is a client too.
    Error(usize, HttpResult),
    /// A client has sent no request since the last fault.
    NoRequest,
}

impl Disturbance<'_> {
    /// Returns true if the container is stopped, and its orchestrator will not start it again.
    pub(super) fn is_final(&self) -> bool {
        match self.kind {
            // A Job or CronJob may create another pod.
            DisturbanceKind::Exit(it) => {
                !it.exit.is_restarted && it.life.pod.is_none_or(|pod| pod.node.is_none())
            }
            DisturbanceKind::Unready(pod) => pod.is_final && self.to_us == ONGOING,
            DisturbanceKind::Error(..) | DisturbanceKind::NoRequest => false,
        }
    }

    /// Returns true if it does not count when the end of the baseline has its [`Self::classes`] about as often.
    pub(super) fn depends_on_baseline(&self) -> bool {
        !matches!(self.kind, DisturbanceKind::Exit(_))
    }

    pub(super) fn classes(&self) -> impl Iterator<Item = Class> {
        let counted = match self.kind {
            DisturbanceKind::Error(_, result) => vec![Counted::Error(result), Counted::AllErrors],
            _ => vec![Counted::Downtime],
        };
        counted.into_iter().map(|it| (self.subject.to_owned(), it))
    }
}

/// Returns the disturbances that count in a period that begins at `from_us` or later. `until_us` is
/// the end of the quiet period.
pub(super) fn all<'a>(run: &'a Run<'a>, from_us: u64, until_us: u64) -> Vec<Disturbance<'a>> {
    let steps = run.record.events.iter().filter(|it| it.at_us <= until_us);
    let damage = steps.filter(|it| it.event.fault().is_some_and(Fault::can_corrupt_data));
    let damaged =
        Vec::from_iter(damage.flat_map(|it| it.targets.iter().chain([&it.host])).cloned());
    let is_exempt = |container: &Name| {
        run.exit_rule(container) == Some(ExitRule::Allowed)
            || run.pods.is_among(container.as_str(), &damaged)
    };

    let exits = run.exits().into_iter().filter(|it| it.is_error() && !is_exempt(it.life.container));
    // A container that depends on a damaged one may keep restarting.
    let exits = exits.filter(|it| damaged.is_empty() || !it.exit.is_restarted);
    let mut all = Vec::from_iter(exits.map(|it| Disturbance {
        subject: run.service(it.life.container),
        from_us: it.exit.at_us,
        to_us: if it.exit.is_restarted { run.restart_us(it.life, it.exit) } else { ONGOING },
        kind: DisturbanceKind::Exit(it),
    }));
    if damaged.is_empty() {
        all.extend(unavailability(run, from_us));
    }

    all.retain(|it| it.to_us >= from_us && it.from_us <= until_us);
    all.sort_by_key(|it| it.from_us);
    all
}

/// Returns the periods in which a container is not ready, or a client has errors after `from_us`.
fn unavailability<'a>(run: &'a Run<'a>, from_us: u64) -> Vec<Disturbance<'a>> {
    let is_allowed = |container: &Name| run.exit_rule(container) == Some(ExitRule::Allowed);
    let jobs = run.record.completed_jobs();
    let mut all = Vec::new();
    for history in run.record.pod_histories().into_values() {
        let ends_us = history.iter().skip(1).map(|(at_us, _)| *at_us).chain([ONGOING]);
        for (&(from_us, pod), to_us) in history.iter().zip(ends_us) {
            let pod = pod.filter(|it| !it.ready && !it.is_terminating() && !is_allowed(&it.name));
            // Kubernetes lets only the pods of jobs finish. A deployment on Compose repeats its jobs, and may add some.
            let is_job = |pod: &Pod| {
                pod.node.is_some()
                    || run.deployed_us().is_some_and(|at_us| {
                        history[0].0 >= at_us || jobs.contains(pod.workload.as_str())
                    })
            };
            let counts = |it: &&Pod| !it.is_final || !is_job(it);
            let Some(pod) = pod.filter(counts) else { continue };
            let subject = pod.workload.as_str();
            let kind = DisturbanceKind::Unready(pod);
            all.push(Disturbance { subject, from_us, to_us, kind });
        }
    }
    for client in run.rules.clients.iter().filter(|it| it.has_load) {
        all.extend(failed_requests(run, &client.name, from_us));
    }
    for (index, request) in run.requests.iter().enumerate() {
        // A program may stop at any time, so its errors do not last until its next operation.
        if request.is_reported()
            && !request.is_ok()
            && let Some(subject) = client(run, request)
        {
            let at_us = request.ended_us();
            let kind = DisturbanceKind::Error(index, request.outcome);
            all.push(Disturbance { subject, from_us: at_us, to_us: at_us, kind });
        }
    }
    all
}

/// Returns the client of a request, or the service whose main process has reported a completed operation.
pub(super) fn client<'a>(run: &'a Run<'a>, request: &'a RequestRecord) -> Option<&'a str> {
    if !request.is_reported() {
        return Some(request.client.as_str());
    }
    let operation = request.operation.as_ref()?;
    let counts = operation.source == request.client && operation.complete_index.is_some();
    counts.then(|| run.service(&request.client))
}

/// Returns the periods from `from_us`, and from each failed request, until the client's next request.
fn failed_requests<'a>(run: &Run<'_>, client: &'a str, from_us: u64) -> Vec<Disturbance<'a>> {
    let begin = |from_us, kind| Disturbance { subject: client, from_us, to_us: ONGOING, kind };
    let first = run.requests.partition_point(|it| it.sent_us < from_us);
    let later = run.requests.iter().enumerate().skip(first);

    let mut all = Vec::new();
    let mut current = Some(begin(from_us, DisturbanceKind::NoRequest));
    for (index, request) in later.filter(|(_, it)| it.client.as_str() == client) {
        all.extend(current.map(|it| Disturbance { to_us: request.sent_us, ..it }));
        let error = DisturbanceKind::Error(index, request.outcome);
        current = run.is_error(request).then(|| begin(request.sent_us, error));
    }
    all.extend(current);
    all
}
