//! The periods in which a system is not quiet.

use squall_record::{Event, Fault, KubectlVerb, Name, Pod, ProcessAction};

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
    /// A client has not succeeded since the last fault, or since the failed request with this index.
    /// A main process that reports operations is a client too.
    Requests(Option<usize>),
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
            DisturbanceKind::Requests(_) => false,
        }
    }

    /// Returns true if it does not count when its subject has one at the end of the baseline too.
    pub(super) fn depends_on_baseline(&self) -> bool {
        !matches!(self.kind, DisturbanceKind::Exit(_))
    }
}

/// Returns the disturbances that count in a period that begins at `from_us` or later. `until_us` is
/// the end of the quiet period.
pub(super) fn all<'a>(run: &'a Run<'a>, from_us: u64, until_us: u64) -> Vec<Disturbance<'a>> {
    let permanent = permanent_targets(run, until_us);
    let is_exempt = |container: &Name| {
        run.exit_rule(container) == Some(ExitRule::Allowed)
            || run.pods.is_among(container.as_str(), &permanent)
    };
    let exits = run.exits().into_iter().filter(|it| it.is_error() && !is_exempt(it.life.container));
    // A container that depends on the target of a permanent fault may keep restarting.
    let exits = exits.filter(|it| permanent.is_empty() || !it.exit.is_restarted);
    let mut all = Vec::from_iter(exits.map(|it| Disturbance {
        subject: run.service(it.life.container),
        from_us: it.exit.at_us,
        to_us: if it.exit.is_restarted { run.restart_us(it.life, it.exit) } else { ONGOING },
        kind: DisturbanceKind::Exit(it),
    }));
    if permanent.is_empty() {
        all.extend(unavailability(run, from_us));
    }
    all.retain(|it| it.to_us >= from_us && it.from_us <= until_us);
    all.sort_by_key(|it| it.from_us);
    all
}

/// Returns the periods in which a container is not ready, or a client has errors after `from_us`.
fn unavailability<'a>(run: &'a Run<'a>, from_us: u64) -> Vec<Disturbance<'a>> {
    let is_allowed = |container: &Name| run.exit_rule(container) == Some(ExitRule::Allowed);
    let mut all = Vec::new();
    for history in run.record.pod_histories().into_values() {
        let ends_us = history.iter().skip(1).map(|(at_us, _)| *at_us).chain([ONGOING]);
        for (&(from_us, pod), to_us) in history.iter().zip(ends_us) {
            let pod = pod.filter(|it| !it.ready && !it.is_terminating() && !is_allowed(&it.name));
            // Kubernetes lets only the pods of jobs finish.
            let counts = |it: &&Pod| !it.is_final || it.node.is_none();
            let Some(pod) = pod.filter(counts) else { continue };
            let (subject, kind) = (pod.workload.as_str(), DisturbanceKind::Unready(pod));
            all.push(Disturbance { subject, from_us, to_us, kind });
        }
    }
    for client in run.rules.clients.iter().filter(|it| it.is_on_at_end) {
        all.extend(failed_requests(run, &client.name, from_us));
    }
    for (index, request) in run.requests.iter().enumerate() {
        // A program may stop at any time, so its errors do not last until its next success.
        let operation = request.operation.as_ref().filter(|it| it.source == request.client);
        if request.is_reported()
            && !request.is_ok()
            && operation.is_some_and(|it| it.complete_index.is_some())
        {
            let (subject, at_us) = (run.service(&request.client), request.ended_us());
            let kind = DisturbanceKind::Requests(Some(index));
            all.push(Disturbance { subject, from_us: at_us, to_us: at_us, kind });
        }
    }
    all
}

/// Returns the periods from `from_us`, and from each failed request, until the next successful one.
fn failed_requests<'a>(run: &Run<'_>, client: &'a str, from_us: u64) -> Vec<Disturbance<'a>> {
    let begin = |from_us, index| {
        let kind = DisturbanceKind::Requests(index);
        Disturbance { subject: client, from_us, to_us: ONGOING, kind }
    };
    let (mut all, mut current) = (Vec::new(), Some(begin(from_us, None)));
    let first = run.requests.partition_point(|it| it.sent_us < from_us);
    let later = run.requests.iter().enumerate().skip(first);
    for (index, request) in later.filter(|(_, it)| it.client.as_str() == client) {
        if run.is_error(request) {
            let from_us = current.map_or(request.sent_us, |it| it.from_us);
            current = Some(begin(from_us, Some(index)));
        } else {
            all.extend(current.take().map(|it| Disturbance { to_us: request.sent_us, ..it }));
        }
    }
    all.extend(current);
    all
}

/// Returns the targets of the faults that healing has not undone by `until_us`.
fn permanent_targets(run: &Run<'_>, until_us: u64) -> Vec<Name> {
    let steps = run.record.events.iter().filter(|it| it.at_us <= until_us);
    let steps = Vec::from_iter(steps.filter(|it| it.event.is_fault_or_heal()));
    let mut targets = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let mut later = steps[index + 1..].iter();
        let is_permanent = match step.event.fault() {
            Some(fault @ (Fault::Process(ProcessAction::Pause) | Fault::PowerOff)) => {
                let repairs = later.filter(|it| {
                    let ends_pause = it.event.is(ProcessAction::Unpause) || terminates(&it.event);
                    it.event.starts_processes() || (*fault != Fault::PowerOff && ends_pause)
                });
                // Repairs may name the same containers differently, or only some of them.
                let is_left = |name: &Name| !repairs.clone().any(|it| it.targets.contains(name));
                let is_container = |name: &&Name| run.pods.get(name.as_str()).is_some();
                !repairs.clone().any(|it| it.host == step.host)
                    && (step.targets.iter().all(is_left)
                        || step.targets.iter().filter(is_container).any(is_left))
            }
            Some(Fault::Kubectl(KubectlVerb::Drain | KubectlVerb::Cordon)) => {
                !later.any(|it| it.host == step.host && it.event.is(KubectlVerb::Uncordon))
            }
            Some(Fault::Scale(0)) => !later.any(|it| {
                it.host == step.host && matches!(it.event.fault(), Some(Fault::Scale(_)))
            }),
            fault => fault.is_some_and(Fault::can_corrupt_data),
        };
        targets.extend(step.targets.iter().chain([&step.host]).filter(|_| is_permanent).cloned());
    }
    // Docker does not restart a container that a step has stopped. Kubernetes does, or replaces it.
    for (name, history) in run.record.pod_histories() {
        let state = history.iter().rfind(|(at_us, _)| *at_us <= until_us).and_then(|(_, pod)| *pod);
        let mut own = steps.iter().filter(|it| it.targets.contains(name)).map(|it| &it.event);
        let last = own.rfind(|it| it.starts_processes() || terminates(it));
        if state.is_some_and(|pod| pod.is_final && pod.node.is_none())
            && last.is_some_and(|it| !it.starts_processes())
        {
            targets.push(name.clone());
        }
    }
    targets
}

/// Returns true for a step that ends the processes of all its targets. Scaling does not.
fn terminates(step: &Event) -> bool {
    step.fault().is_some_and(|fault| fault.is_fault() && fault.ends_processes())
}
