//! The default property `no-unexpected-exit`.

use squall_check::targets::is_called;
use squall_record::ContactKind::{
    self, Closed, Failure, Listen, Lost, Request, Response, Served, SharedVolume, Unlisten,
    WrongPort,
};
use squall_record::{
    Contact, Fault, FaultEffects, FaultInterval, Name, ProcessExit, ProcessLife, ProcessSignal,
    Terminator, TimedEvent, pod_name,
};
use squall_scenario::file::Located;

use super::defaults::Class::{self, Excused, Unknown, Violation};
use super::defaults::{Observation, crash_signal};

/// Classifies the exits that no step caused. Containers that match `strict` may not exit at all.
pub(super) fn observe<'a>(
    effects: &FaultEffects<'a>,
    strict: &[Located<String>],
) -> Vec<Observation<'a>> {
    let unplanned = effects.processes.iter().filter(|it| it.terminator != Some(Terminator::Step));
    let observations = unplanned.filter_map(|process| {
        let (container, exit) = (process.container, process.exit?);
        let is_strict = strict.iter().any(|it| is_called(effects.record, container.as_str(), it));
        let case = ExitCase { effects, process, exit };
        let (class, why) = match (process.terminator, exit.status) {
            (Some(Terminator::Probe), _) if is_strict => {
                (Violation, ", because its probe failed".into())
            }
            _ if is_strict => (Violation, ", although no step stopped it".into()),
            (None, 0) => case.success()?,
            (None, status) if crash_signal(status).is_none() => case.failure(),
            _ => return None,
        };
        let detail = format!("{container} exited with status {}{why}", exit.status);
        let (at_us, exit_status) = (exit.at_us, Some(exit.status));
        Some(Observation { container, at_us, exit_status, class, detail })
    });
    observations.collect()
}

struct ExitCase<'e, 'a> {
    effects: &'e FaultEffects<'a>,
    process: &'e ProcessLife<'a>,
    exit: ProcessExit,
}

impl<'a> ExitCase<'_, 'a> {
    /// Classifies a non-zero exit, and returns the end of its description.
    fn failure(&self) -> (Class, String) {
        let Self { effects, process, exit } = *self;
        let has_started = self.has(Listen) || self.has(Response);
        let cause = process.fault.or_else(|| effects.preceding(process));
        let other_cause = cause.and_then(|fault| self.other_cause(fault));
        let excuse = cause.filter(|_| other_cause.is_none());
        if !exit.is_restarted {
            (Violation, format!("{} and was not restarted", cause.map(after).unwrap_or_default()))
        } else if let Some(signal) = self.fatal_signal() {
            (Violation, format!(" after it received {signal}"))
        } else if let Some(fault) = excuse.filter(|_| process.fault.is_some()) {
            (Excused, after(fault))
        } else if self.is_during_startup() {
            (Excused, " while the system was starting".into())
        } else if effects.record.contacts.is_none() {
            (
                Unknown,
                format!(", and the cause cannot be observed {}", effects.record.summary.platform),
            )
        } else if let Some(Contact { peer, .. }) = self.unavailable_dependency() {
            (Excused, format!(" before it could connect to {peer}"))
        } else if !self.has(Listen) && self.listens_since(exit.at_us) {
            (Excused, " before it listened on a port".into())
        } else if let Some(fault) = excuse.filter(|_| !has_started) {
            (Excused, format!(" when it was started{}", after(fault)))
        } else if let Some((fault, other_cause)) = cause.zip(other_cause) {
            (Unknown, format!("{}, but {other_cause}", after(fault)))
        } else if let Some(fault) = effects.influencing(process) {
            (Unknown, format!("{}, which may or may not be the cause", after(fault)))
        } else if let Some(Contact { host, peer, .. }) = self.failure_of_server() {
            (Unknown, format!(", possibly because its server {host} could not reach {peer}"))
        } else {
            (Violation, ", although no fault affected it".into())
        }
    }

    /// Classifies an exit with status 0, unless the container has evidently completed its work.
    fn success(&self) -> Option<(Class, String)> {
        let Self { effects, process, exit } = *self;
        if exit.is_restarted {
            return self.has(Listen).then(|| (Excused, " and was restarted".into()));
        }
        // Kubernetes restarts all containers except those of jobs.
        if process.pod.is_some_and(|pod| pod.node.is_some()) {
            return None;
        } else if let Some(signal) = self.fatal_signal() {
            return Some((Unknown, format!(" after it received {signal}, and was not restarted")));
        }
        let active = effects.faults.iter().rfind(|it| it.overlaps(exit.at_us, exit.at_us));
        let unobserved = active.filter(|_| effects.record.contacts.is_none()).map(|it| it.event);
        let fault = process.fault.or_else(|| effects.preceding(process)).or(unobserved)?;
        let last = effects
            .contacts(process)
            .filter(|it| matches!(it.kind, Failure | Closed | Response))
            .last();
        let is_disconnected = process.fault.is_some() && last.is_some_and(|it| it.kind != Response);
        // A job that starts again takes at least as long as an attempt that was interrupted.
        let is_premature = effects.processes.iter().any(|it| {
            it.container == process.container
                && it.ended_us() - it.started_us > exit.at_us - process.started_us
        });
        let is_server = self.listens_since(0);
        let class = if is_server && !self.has(Listen) { Violation } else { Unknown };
        let why = format!("{} and was not restarted, so the fault may have ended it", after(fault));
        (is_server || is_disconnected || is_premature || unobserved.is_some())
            .then_some((class, why))
    }

    /// Describes why the process may have failed without `fault`, if the record shows a reason and
    /// no fault disrupted a contact of the process.
    fn other_cause(&self, fault: &TimedEvent) -> Option<String> {
        if self.effects.record.contacts.is_none() || self.has_disrupted_contact() {
            None
        } else if let Some(peer) = self.peer_with_wrong_port(fault.at_us) {
            Some(format!("its last connection was to a port on which {peer} does not listen"))
        } else if self.have_faults_expired() {
            Some("the fault had ended before the exit".into())
        } else {
            let why = "no process of this container ran before the fault or succeeded afterwards";
            (!self.ran_before_or_succeeded(fault)).then(|| why.into())
        }
    }

    /// Returns true if a fault disrupted a contact, and no response to or from that peer followed.
    /// A connection to a wrong port does not count.
    fn has_disrupted_contact(&self) -> bool {
        let contacts = self.effects.contacts(self.process);
        let mut unanswered = contacts.clone().filter(|contact| {
            let mut later =
                contacts.clone().filter(|it| it.at_us >= contact.at_us && it.peer == contact.peer);
            matches!(contact.kind, Request | Lost | Failure)
                && !later.any(|it| matches!(it.kind, Response | Served | WrongPort))
        });
        unanswered.any(|contact| self.effects.faults.iter().any(|it| self.disrupts(it, contact)))
    }

    /// Returns true if a fault spans a contact and began no later than it, and either had not
    /// expired by then or affected a process of the peer that exited no later than this one.
    fn disrupts(&self, fault: &FaultInterval<'_>, contact: &Contact) -> bool {
        let Self { effects, exit, .. } = *self;
        let of_peer = effects.processes.iter().filter(|it| *it.host() == contact.peer);
        let mut exited =
            of_peer.filter(|it| it.started_us <= fault.end_us() && it.ended_us() <= exit.at_us);
        fault.from_us <= contact.at_us
            && effects.spans(fault, contact)
            && (!has_expired(fault, contact.at_us) || exited.any(|it| effects.affects(fault, it)))
    }

    /// Returns true if faults affected the process, and all of them expired before the exit. A fault
    /// does not expire for a target that did not work afterwards.
    fn have_faults_expired(&self) -> bool {
        let Self { effects, process, exit } = *self;
        let mut affecting = effects.faults.iter().filter(|it| effects.affects(it, process));
        process.fault.is_some()
            && affecting.all(|fault| {
                let is_target = process.started_us <= fault.end_us()
                    && effects.targets(fault, process.container.as_str());
                has_expired(fault, exit.at_us)
                    && (!is_target || effects.has_worked_since(process, fault.end_us()))
            })
    }

    /// Returns the peer of the last contact if that was a connection to a wrong port since `from_us`,
    /// unless a running process of the peer listened later, or the peer's first `Listen` is later.
    fn peer_with_wrong_port(&self, from_us: u64) -> Option<&'a Name> {
        let effects = self.effects;
        let last = effects
            .contacts(self.process)
            .filter(|it| !matches!(it.kind, SharedVolume | Unlisten))
            .last();
        let Contact { peer, at_us, .. } =
            last.filter(|it| it.kind == WrongPort && it.at_us >= from_us)?;
        let first_listen = effects.record.contacts_of(peer, 0).find(|it| it.kind == Listen);
        let started =
            effects.processes.iter().filter(|it| it.host() == peer && it.started_us <= *at_us);
        let mut contacts = started.flat_map(|it| effects.contacts(it)).chain(first_listen);
        (!contacts.any(|it| it.kind == Listen && it.at_us > *at_us)).then_some(peer)
    }

    /// Returns true if a process of this container, in any replica, started before `fault`, listened,
    /// exited with status 0, or was running at the end and had run for longer than this process.
    fn ran_before_or_succeeded(&self, fault: &TimedEvent) -> bool {
        let Self { effects, process, exit } = *self;
        let template = |name: &'a Name| {
            let name = name.as_str();
            (effects.pods.service(name), name.strip_prefix(pod_name(name)))
        };
        let is_replica = |name| template(name) == template(process.container);
        let end_us = effects.record.summary.virtual_ms * 1000;
        let last_start_us = end_us.saturating_sub(exit.at_us - process.started_us);
        effects.processes.iter().filter(|it| is_replica(it.container)).any(|it| {
            it.started_us < fault.at_us
                || it.exit.map_or(it.started_us < last_start_us, |exit| exit.status == 0)
                || effects.contacts(it).any(|contact| contact.kind == Listen)
        })
    }

    /// Returns the signal that a step sent, if the process neither worked nor had a fault afterwards.
    fn fatal_signal(&self) -> Option<ProcessSignal> {
        let (signal, at_us) = self.process.signal?;
        let is_last = self.process.fault.is_none_or(|fault| fault.at_us <= at_us);
        (is_last && !self.effects.has_worked_since(self.process, at_us)).then_some(signal)
    }

    /// Returns true if the system was not up yet, or was failing all requests and later served one.
    fn is_during_startup(&self) -> bool {
        let (record, at_us) = (self.effects.record, self.exit.at_us);
        let first_success = record.requests.iter().find(|it| it.is_ok());
        record.summary.phases.first().is_some_and(|phase| at_us < phase.from_ms * 1000)
            || first_success
                .is_some_and(|it| (record.requests[0].sent_us..it.sent_us).contains(&at_us))
    }

    /// Returns a failed contact with a peer that never responded to this process, but to a later one.
    fn unavailable_dependency(&self) -> Option<&'a Contact> {
        let all = self.effects.record.contacts_of(self.process.host(), self.process.started_us);
        self.effects.contacts(self.process).filter(|it| it.kind == Failure).find(|failure| {
            let response = all.clone().find(|it| it.kind == Response && it.peer == failure.peer);
            response.is_some_and(|it| it.at_us > self.exit.at_us)
        })
    }

    /// Returns a failed contact that a server had while it handled the last request of this process.
    fn failure_of_server(&self) -> Option<&'a Contact> {
        let request = self.effects.contacts(self.process).filter(|it| it.kind == Request).last()?;
        let mut later = self.effects.record.contacts_of(&request.peer, request.at_us);
        later.find(|it| it.kind == Failure && it.peer != request.host)
    }

    fn has(&self, kind: ContactKind) -> bool {
        self.effects.contacts(self.process).any(|it| it.kind == kind)
    }

    /// Returns true if any process of the container began to listen on a port since `from_us`.
    fn listens_since(&self, from_us: u64) -> bool {
        let mut contacts = self.effects.record.contacts_of(self.process.host(), from_us);
        contacts.any(|it| it.kind == Listen && it.peer == *self.process.container)
    }
}

/// Returns true if a [`Fault::Link`] or [`Fault::Host`] ended before `at_us`. Other faults do not
/// expire: a restarted process may listen much later, and a reset connection fails on its next use.
fn has_expired(fault: &FaultInterval<'_>, at_us: u64) -> bool {
    matches!(fault.event.event.fault(), Some(Fault::Link(_) | Fault::Host(_)))
        && fault.end_us() < at_us
}

fn after(fault: &TimedEvent) -> String {
    format!(" after `{}: {}`", fault.host, fault.event)
}
