//! Which processes each fault affected.

use std::collections::BTreeSet;

use squall_fault::ContactKind::{Closed, Failure, Listen, Request, Response, Served};
use squall_fault::{Fault, HostFault};

use crate::{Contact, FaultInterval, Name, Pods, ProcessLife, RunRecord, TimedEvent};

/// The faults and processes of a run. Without [`RunRecord::contacts`], only the targets of a fault
/// are known to be affected.
pub struct FaultEffects<'a> {
    pub processes: Vec<ProcessLife<'a>>,
    pub pods: Pods<'a>,
    /// The steps that can make a process fail, except those that affected no packet, operation or
    /// connection.
    pub faults: Vec<FaultInterval<'a>>,
    pub record: &'a RunRecord,
}

impl<'a> FaultEffects<'a> {
    pub fn new(record: &'a RunRecord) -> Self {
        let ineffective = record.summary.phases.iter().flat_map(|it| &it.ineffective_faults);
        let ineffective = BTreeSet::from_iter(ineffective.filter_map(|it| it.id));
        let mut faults = record.fault_intervals();
        faults.retain(|FaultInterval { event, .. }| {
            event.is_disruptive() && event.begins.is_none_or(|id| !ineffective.contains(&id))
        });
        let scalings =
            record.events.iter().filter(|it| matches!(it.event.fault(), Some(Fault::Scale(_))));
        faults.extend(scalings.map(|event| {
            let (from_us, to_us) = (event.at_us, Some(event.at_us));
            FaultInterval { event, other_targets: Vec::new(), from_us, restored_us: None, to_us }
        }));
        faults.sort_by_key(|fault| fault.from_us);
        let pods = Pods::new(&record.changes);
        let mut processes = ProcessLife::all(record, &pods);
        let effects = Self { processes: Vec::new(), pods, faults, record };
        for process in &mut processes {
            let fault = effects.faults.iter().rfind(|fault| effects.affects(fault, process));
            process.fault = fault.map(|fault| fault.event);
        }
        Self { processes, ..effects }
    }

    /// Returns the last fault that affected the service of a process before that process started.
    /// It may have left files or other state.
    pub fn preceding(&self, process: &ProcessLife<'_>) -> Option<&'a TimedEvent> {
        let service = self.pods.service(process.container.as_str());
        let mut earlier = self.processes.iter().rev().filter(|other| {
            other.ended_us() <= process.started_us
                && other.started_us < process.started_us
                && self.pods.service(other.container.as_str()) == service
        });
        earlier.find_map(|other| other.fault)
    }

    /// Returns the last fault that can have influenced a process through any chain of contacts.
    pub fn influencing(&self, process: &ProcessLife<'_>) -> Option<&'a TimedEvent> {
        let service = self.pods.service(process.container.as_str());
        let mut started = self.faults.iter().rev().filter(|it| it.from_us <= process.ended_us());
        started.find(|fault| self.influences(fault, service)).map(|fault| fault.event)
    }

    /// Returns true if a fault can have influenced a service through any chain of contacts.
    pub fn influences(&self, fault: &FaultInterval<'_>, service: &str) -> bool {
        let targets = Vec::from_iter(fault.events().flat_map(|it| it.targets.iter().cloned()));
        targets.is_empty()
            || self.record.influenced(&self.pods, &targets, fault.from_us).contains(service)
    }

    /// Returns the time of the last start of a container until `at_us`, or 0.
    pub fn started_us(&self, container: &Name, at_us: u64) -> u64 {
        let processes = self.processes.iter().filter(|it| it.container == container);
        processes.map(|it| it.started_us).filter(|us| *us <= at_us).max().unwrap_or(0)
    }

    /// Returns the faults on hosts that targeted a container between two times.
    pub fn faults_on(
        &self,
        container: &Name,
        from_us: u64,
        to_us: u64,
    ) -> impl Iterator<Item = &'a Fault> {
        let active = self.faults.iter().filter(move |it| it.overlaps(from_us, to_us));
        let targeting = active.filter(move |it| self.targets(it, container.as_str()));
        targeting.filter_map(|it| it.event.event.fault())
    }

    /// Returns the contacts of a process, in time order.
    pub fn contacts(
        &self,
        process: &ProcessLife<'a>,
    ) -> impl Iterator<Item = &'a Contact> + Clone + use<'a> {
        let (container, ended_us) = (process.container, process.ended_us());
        let all = self.record.contacts_of(process.host(), process.started_us);
        all.take_while(move |it| it.at_us <= ended_us)
            .filter(move |it| it.kind != Listen || it.peer == *container)
    }

    /// Returns true if a process received or sent a response after `at_us`.
    pub fn has_worked_since(&self, process: &ProcessLife<'a>, at_us: u64) -> bool {
        self.contacts(process).any(|it| it.at_us > at_us && matches!(it.kind, Response | Served))
    }

    /// Returns true if a fault affected a process until it ended: as its target, through a failed
    /// contact, or through a server that the fault affected.
    pub fn affects(&self, fault: &FaultInterval<'_>, process: &ProcessLife<'a>) -> bool {
        let (to_us, ended_us) = (fault.end_us(), process.ended_us());
        if fault.from_us > ended_us {
            return false;
        }
        let is_kill = fault.event.event.ends_processes();
        // A process that starts after a kill is not its target.
        let last_start_us = if is_kill { fault.from_us } else { to_us };
        let is_target =
            process.started_us <= last_start_us && self.targets(fault, process.container.as_str());
        let is_stopped = is_kill && process.terminator.is_some();
        let contacts = self.contacts(process).filter(|it| it.at_us >= fault.from_us);
        let is_unanswered = |failure: &Contact| {
            let service = self.pods.service(failure.peer.as_str());
            let mut with_service =
                contacts.clone().filter(|it| self.pods.service(it.peer.as_str()) == service);
            let mut with_peer = self.contacts(process).filter(|it| it.peer == failure.peer);
            // A server need not receive another request from a client that failed.
            if with_peer.any(|it| it.kind == Served) {
                !self.has_worked_since(process, failure.at_us)
            } else {
                !with_service.any(|it| it.kind == Response && it.at_us > failure.at_us)
            }
        };
        let is_failure = |it: &&Contact| {
            it.kind == Failure || (it.kind == Closed && is_kill && it.at_us <= to_us)
        };
        (is_target && (is_stopped || !self.has_worked_since(process, to_us)))
            || contacts
                .clone()
                .filter(is_failure)
                .any(|it| self.spans(fault, it) && is_unanswered(it))
            || (ended_us <= to_us
                && self.depends_on_fault(fault, contacts.clone().collect(), ended_us))
    }

    /// Returns true if the fault had disrupted one of `contacts` by `at_us`, or in turn a contact of
    /// a server among them. Latency, load and clock skew disrupt only a request that is unanswered.
    fn depends_on_fault(
        &self,
        fault: &FaultInterval<'_>,
        mut contacts: Vec<&'a Contact>,
        at_us: u64,
    ) -> bool {
        let only_delays = matches!(
            fault.event.event.fault(),
            Some(Fault::Link(_) | Fault::Host(HostFault::Clock(_) | HostFault::Stress(_)))
        );
        let is_disrupted = |contact: &Contact| {
            let mut later = self
                .record
                .contacts_of(&contact.host, contact.at_us)
                .take_while(|it| it.at_us <= at_us);
            !only_delays
                || contact.kind == Failure
                || (contact.kind == Request
                    && !later.any(|it| it.kind == Response && it.peer == contact.peer))
        };
        let mut servers: BTreeSet<&Name> = BTreeSet::new();
        while let Some(contact) = contacts.pop() {
            if self.spans(fault, contact) && is_disrupted(contact) {
                return true;
            } else if matches!(contact.kind, Request | Response | Closed)
                && servers.insert(&contact.peer)
            {
                contacts.extend(self.record.contacts_of(&contact.peer, fault.from_us));
            }
        }
        false
    }

    /// Returns true if a contact is with a target of the fault, or over one of its links.
    pub fn spans(&self, fault: &FaultInterval<'_>, contact: &Contact) -> bool {
        let (host, peer) = (contact.host.as_str(), contact.peer.as_str());
        let is_at = |name, end: &[Name]| end.is_empty() || self.pods.is_among(name, end);
        let TimedEvent { targets, peers, .. } = fault.event;
        let is_linked = |near, far| is_at(near, targets) && is_at(far, peers);
        contact.kind != Listen
            && host != peer
            && (self.targets(fault, peer)
                || (fault.is_on_links() && (is_linked(host, peer) || is_linked(peer, host))))
    }

    /// Returns true if a container is a target of a fault on hosts.
    pub fn targets(&self, fault: &FaultInterval<'_>, container: &str) -> bool {
        !fault.is_on_links() && fault.events().any(|it| self.pods.is_among(container, &it.targets))
    }
}
