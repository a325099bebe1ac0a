//! Which processes each fault affected.

use std::collections::BTreeSet;

use squall_fault::{ContactKind, Fault, HostFault};

use crate::change::Pods;
use crate::{Contact, FaultInterval, Name, ProcessLife, RunRecord, TimedEvent};

/// The faults and processes of a run. Without [`RunRecord::contacts`], only the targets of a fault
/// are known to be affected.
pub struct FaultEffects<'a> {
    pub processes: Vec<ProcessLife<'a>>,
    pub pods: Pods<'a>,
    /// The steps that can make a process fail, except those that affected no packet or operation.
    faults: Vec<FaultInterval<'a>>,
    record: &'a RunRecord,
}

impl<'a> FaultEffects<'a> {
    pub fn new(record: &'a RunRecord) -> Self {
        let ineffective = record.summary.phases.iter().flat_map(|it| &it.ineffective_faults);
        let ineffective = BTreeSet::from_iter(ineffective.filter_map(|it| it.id));
        let mut faults = record.fault_intervals();
        faults.retain(|FaultInterval { event, .. }| {
            event.is_disruptive() && event.begins.is_none_or(|id| !ineffective.contains(&id))
        });
        let processes = ProcessLife::all(&record.events, &record.changes);
        Self { processes, pods: Pods::new(&record.changes), faults, record }
    }

    /// Returns the last fault that affected a process: as its target, through a failed contact, or
    /// because the process ended during the fault while it depended on an affected container.
    pub fn affecting(&self, process: &ProcessLife<'_>) -> Option<&'a TimedEvent> {
        let (pod, ended_us) = (process.pod(), process.ended_us());
        let mut begun = self.faults.iter().rev().filter(|fault| fault.from_us <= ended_us);
        let fault = begun.find(|fault| {
            let contacts = || self.contacts(process).filter(|it| it.at_us >= fault.from_us);
            let has_failed =
                |it: &Contact| it.kind == ContactKind::Failure && self.spans(fault, it);
            // A process that starts after a kill is not its target.
            let since_us =
                if fault.event.event.ends_processes() { fault.from_us } else { u64::MAX };
            (self.targets(fault, pod)
                && process.started_us <= since_us
                && fault.overlaps(process.started_us, ended_us))
                || contacts().any(has_failed)
                || (fault.to_us.is_none_or(|to_us| ended_us <= to_us)
                    && self.depends_on_fault(fault, contacts().collect()))
        });
        fault.map(|fault| fault.event)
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
        earlier.find_map(|other| self.affecting(other))
    }

    /// Returns the last fault that can have influenced a process through any chain of contacts.
    pub fn influencing(&self, process: &ProcessLife<'_>) -> Option<&'a TimedEvent> {
        let service = self.pods.service(process.container.as_str());
        let mut begun = self.faults.iter().rev().filter(|it| it.from_us <= process.ended_us());
        let fault = begun.find(|fault| {
            let targets = Vec::from_iter(fault.events().flat_map(|it| it.targets.iter().cloned()));
            self.record.contacts.is_none()
                || targets.is_empty()
                || self.record.influenced(&targets, fault.from_us).contains(service)
        });
        fault.map(|fault| fault.event)
    }

    /// Returns true if a fault corrupted or removed files of a container before `at_us`.
    pub fn is_damaged(&self, container: &str, at_us: u64) -> bool {
        self.faults.iter().any(|fault| {
            matches!(fault.event.event.fault(), Some(Fault::Damage(_)))
                && fault.from_us <= at_us
                && self.targets(fault, container)
        })
    }

    /// Returns true if a disk fault affected the process that a container ran at `at_us`.
    pub fn has_disk_fault(&self, container: &Name, at_us: u64) -> bool {
        let own = self.processes.iter().filter(|it| it.container == container);
        let started_us = own.map(|it| it.started_us).filter(|us| *us <= at_us).max();
        self.faults.iter().any(|fault| {
            matches!(fault.event.event.fault(), Some(Fault::Host(HostFault::Disk(_))))
                && fault.overlaps(started_us.unwrap_or(0), at_us)
                && self.targets(fault, container.as_str())
        })
    }

    /// Returns the contacts of a process, in time order.
    pub fn contacts(
        &self,
        process: &ProcessLife<'_>,
    ) -> impl Iterator<Item = &'a Contact> + use<'a> {
        self.record.contacts.as_ref().map(|all| process.contacts(all)).into_iter().flatten()
    }

    /// Returns true if one of `contacts` is with a target or over a link of the fault, or is a
    /// request to a container for which that is true in turn.
    fn depends_on_fault(&self, fault: &FaultInterval<'_>, mut contacts: Vec<&'a Contact>) -> bool {
        let mut servers: BTreeSet<&Name> = BTreeSet::new();
        while let Some(contact) = contacts.pop() {
            let is_call = matches!(contact.kind, ContactKind::Request | ContactKind::Response);
            if self.spans(fault, contact) {
                return true;
            } else if is_call && servers.insert(&contact.peer) {
                let all = self.record.contacts.iter().flatten();
                contacts
                    .extend(all.filter(|it| it.host == contact.peer && it.at_us >= fault.from_us));
            }
        }
        false
    }

    /// Returns true if a contact is with a target of the fault, or over one of its links.
    fn spans(&self, fault: &FaultInterval<'_>, contact: &Contact) -> bool {
        let (host, peer) = (contact.host.as_str(), contact.peer.as_str());
        let is_at = |name, end: &[Name]| end.is_empty() || self.pods.is_among(name, end);
        let TimedEvent { targets, peers, .. } = fault.event;
        let is_linked = |near, far| is_at(near, targets) && is_at(far, peers);
        host != peer
            && (self.targets(fault, peer)
                || (is_on_links(fault) && (is_linked(host, peer) || is_linked(peer, host))))
    }

    fn targets(&self, fault: &FaultInterval<'_>, container: &str) -> bool {
        !is_on_links(fault) && fault.events().any(|it| self.pods.is_among(container, &it.targets))
    }
}

fn is_on_links(fault: &FaultInterval<'_>) -> bool {
    matches!(fault.event.event.fault(), Some(Fault::Link(_) | Fault::Reset))
}
