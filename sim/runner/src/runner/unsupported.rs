//! Decides whether a syscall that a guest could not make may explain the result of a run.
//!
//! Many programs probe a syscall and fall back to another, so the call alone decides nothing. It
//! matters if the caller fails between its service's first call and the next fault. A service that
//! works during that period has a fallback, so later calls and failures are not attributed. A
//! command may use the call differently from its container, so its call explains only its own failure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use squall_host::output::MAIN_PROCESS;
use squall_record::{
    ContactKind, Event, Name, Pods, RunRecord, THE_SYSTEM_STARTS, TimedEvent, Verdict, pod_name,
};

use super::notes::EXPECTED_STATUSES;
use crate::diagnosis;
use crate::journal::{CommandFailures, RejectedCall};
use crate::message::CallKind;

/// Adds the `calls` to the notes or to the unsupported behaviour of a run whose checks are complete.
pub(super) fn attribute_failures(
    calls: &[RejectedCall],
    command_failures_us: &CommandFailures,
    record: &mut RunRecord,
) {
    let pods = Pods::new(&record.changes);
    let mut by_service: BTreeMap<_, Vec<&RejectedCall>> = BTreeMap::new();
    for call in calls {
        by_service.entry((pods.service(call.host.as_str()), &call.what)).or_default().push(call);
    }
    let (mut notes, mut unsupported) = (Vec::new(), Vec::new());
    for calls in by_service.values() {
        let RejectedCall { host, what, kind, uses } = calls[0];
        let first_us = calls.iter().filter_map(|call| main_use_us(call)).min();
        let until_us = next_fault_us(record, first_us.unwrap_or(uses[0].at_us));
        let failure = calls.iter().find_map(|call| {
            let period_us = main_use_us(call).unwrap_or(call.uses[0].at_us)..until_us;
            let caller = Caller { record, call, period_us, command_failures_us };
            Some(format!("{}: {} after {what}", call.host, caller.failure(&pods)?))
        });
        match (failure, *kind) {
            (Some(failure), CallKind::Denied) => notes.push(failure),
            (Some(failure), _) => unsupported.push(failure),
            (None, CallKind::Unsupported) => notes.push(format!("{host}: {what}")),
            (None, _) => {}
        }
    }
    record.summary.notes.extend(notes);
    record.summary.unsupported.extend(unsupported);
}

/// Returns the time of the first use that is not a command's.
fn main_use_us(call: &RejectedCall) -> Option<u64> {
    call.uses.iter().find(|it| it.command_id == MAIN_PROCESS).map(|it| it.at_us)
}

/// Returns the time of the first step after `at_us` that can make a process or a request fail.
fn next_fault_us(record: &RunRecord, at_us: u64) -> u64 {
    let is_fault = |timed: &&TimedEvent| timed.is_disruptive() || timed.event.signal().is_some();
    let mut times_us = record.events.iter().filter(is_fault).map(|timed| timed.at_us);
    times_us.find(|fault_us| *fault_us > at_us).unwrap_or(u64::MAX)
}

/// A container that made a call.
struct Caller<'a> {
    record: &'a RunRecord,
    call: &'a RejectedCall,
    /// From the container's first call to the fault that follows its service's first call.
    period_us: Range<u64>,
    command_failures_us: &'a CommandFailures,
}

impl Caller<'_> {
    /// Describes how the container failed, if it did. A call that Docker also denies is not
    /// mentioned for a violated property alone.
    fn failure(&self, pods: &Pods<'_>) -> Option<&'static str> {
        let has_failed_check = self.record.summary.compute_verdict() == Verdict::Failed;
        let is_main = main_use_us(self.call).is_some();
        let has_served = self.has_contact(self.period_us.start..u64::MAX, &[ContactKind::Served]);
        if is_main && self.has_crashed() && (!self.is_routine() || has_failed_check && !has_served)
        {
            return Some("a process failed");
        }
        // The other conditions also occur in healthy systems, so they only explain a failed check.
        if !has_failed_check {
            return None;
        }
        if self.has_failed_command() {
            return Some("a command failed");
        }
        if self.period_us.is_empty() || self.is_routine() && self.has_successful_request() {
            return None;
        }
        if !is_main {
            // The container is the client of the operations that its commands report.
            let has_failed = self.has_failed_requests(|client| *client == self.call.host);
            return has_failed.then_some("requests failed");
        }
        let connected = self.record.influenced(pods, std::slice::from_ref(&self.call.host), 0);
        let is_connected = |host: &Name| connected.contains(pods.service(host.as_str()));
        let is_unknown = |client: &Name| self.record.contacts_of(client, 0).next().is_none();
        if self.stays_unready(pods) {
            Some("did not become ready")
        } else if self.has_failed_startup(is_connected) {
            Some("the system did not start")
        } else if self.has_failed_requests(|client| is_connected(client) || is_unknown(client)) {
            Some("requests failed")
        } else if self.call.kind != CallKind::Denied && self.has_failed_property(is_connected) {
            Some("a property was violated")
        } else {
            self.has_failed_child().then_some("a child process failed")
        }
    }

    /// Returns true if most programs that make the call do not depend on it.
    fn is_routine(&self) -> bool {
        self.call.kind != CallKind::Unsupported
    }

    fn events(&self) -> impl Iterator<Item = &Event> {
        let selected = self.record.events.iter().filter(|timed| timed.host == self.call.host);
        selected
            .filter(move |timed| self.period_us.contains(&timed.at_us))
            .map(|timed| &timed.event)
    }

    fn has_crashed(&self) -> bool {
        self.events().any(|event| match event {
            Event::ContainerExited(status) => !EXPECTED_STATUSES.contains(status),
            Event::ProcessCrashed { .. } | Event::Unhealthy => true,
            _ => false,
        })
    }

    fn has_contact(&self, period_us: Range<u64>, kinds: &[ContactKind]) -> bool {
        let pod = Name::from(pod_name(self.call.host.as_str()));
        let mut contacts = self.record.contacts_of(&pod, period_us.start);
        contacts.any(|it| it.at_us < period_us.end && kinds.contains(&it.kind))
    }

    /// Returns true if a request succeeded after the call, and its client is the container or was
    /// served by it, directly or through other containers.
    fn has_successful_request(&self) -> bool {
        let Self { record, call, period_us, .. } = self;
        let mut pending = vec![Name::from(pod_name(call.host.as_str()))];
        let mut clients = BTreeSet::from([&call.host]);
        while let Some(server) = pending.pop() {
            for contact in record.contacts_of(&server, period_us.start) {
                if contact.kind == ContactKind::Served && clients.insert(&contact.peer) {
                    pending.push(contact.peer.clone());
                }
            }
        }
        let mut later = record.requests.iter().filter(|one| one.ended_us() >= period_us.start);
        later.any(|one| one.is_ok() && clients.contains(&one.client))
    }

    /// Returns true if a command failed a check between its call and the next fault. A routine call
    /// counts only during the period, and only if no response arrived before the failure.
    fn has_failed_command(&self) -> bool {
        let checks = &self.record.summary.invariants;
        let failed = checks.iter().filter(|check| check.passed == Some(false));
        self.call.uses.iter().any(|call| {
            let failures_us = self.command_failures_us.get(&call.command_id);
            failed.clone().filter_map(|check| failures_us?.get(&check.name)).any(|at_us| {
                (call.at_us..next_fault_us(self.record, call.at_us)).contains(at_us)
                    && (!self.is_routine()
                        || call.at_us < self.period_us.end
                            && !self.has_contact(call.at_us..*at_us, &[ContactKind::Response]))
            })
        })
    }

    /// Returns true if the container has not completed, and is ready neither at the end of the
    /// period nor at the end of the run.
    fn stays_unready(&self, pods: &Pods<'_>) -> bool {
        let changes = &self.record.changes;
        let end = changes.partition_point(|change| change.at_us < self.period_us.end);
        let is_unready =
            |pods: &Pods<'_>| pods.get(self.call.host.as_str()).is_some_and(|it| !it.ready);
        let last_exit = self.events().filter(|it| matches!(it, Event::ContainerExited(_))).last();
        last_exit != Some(&Event::ContainerExited(0))
            && is_unready(&Pods::new(&changes[..end]))
            && is_unready(pods)
    }

    /// Returns true if the system did not start, unless only unrelated containers are unhealthy.
    fn has_failed_startup(&self, is_connected: impl Fn(&Name) -> bool) -> bool {
        let unhealthy = diagnosis::unhealthy_hosts(self.record, u64::MAX);
        self.record.summary.invariants.iter().any(|check| check.name == THE_SYSTEM_STARTS)
            && (unhealthy.is_empty() || unhealthy.iter().any(is_connected))
    }

    /// Returns true if a client that may depend on the container had no success or, unless the call
    /// is routine, had errors in a phase that failed without any fault.
    fn has_failed_requests(&self, may_depend: impl Fn(&Name) -> bool) -> bool {
        let Self { record, period_us, .. } = self;
        let first_fault_us = next_fault_us(record, 0);
        let is_in_failed_phase = |at_ms: u64| {
            record.summary.phases.iter().any(|phase| {
                (phase.from_ms..=phase.to_ms).contains(&at_ms)
                    && phase.to_ms <= first_fault_us / 1_000
                    && phase.expectations.iter().any(|one| one.passed == Some(false))
            })
        };
        let later = record.requests.iter().filter(|one| one.ended_us() >= period_us.start);
        let clients = BTreeSet::from_iter(later.clone().map(|one| &one.client));
        clients.into_iter().filter(|it| may_depend(it)).any(|client| {
            let selected = later.clone().filter(|one| one.client == *client);
            // If the fault precedes the first response, any later success shows that it works.
            let has_responses = selected.clone().any(|one| one.ended_us() < period_us.end);
            let mut selected =
                selected.filter(|one| !has_responses || one.ended_us() < period_us.end);
            selected.clone().all(|one| !one.is_ok())
                || !self.is_routine()
                    && selected.any(|one| !one.is_ok() && is_in_failed_phase(one.sent_us / 1_000))
        })
    }

    /// Returns true if a property was violated in a connected container during the period. A
    /// container that has served a request or received a response since its call has a fallback.
    fn has_failed_property(&self, is_connected: impl Fn(&Name) -> bool) -> bool {
        let work = [ContactKind::Served, ContactKind::Response];
        if self.has_contact(self.period_us.start..u64::MAX, &work) {
            return false;
        }
        let failed = self.record.summary.invariants.iter().filter(|it| it.passed == Some(false));
        let mut violations = failed.filter_map(|it| it.property.as_ref()?.example.as_ref());
        violations.any(|it| self.period_us.contains(&it.at_us) && is_connected(&it.container))
    }

    /// Returns true if a child process failed and the container did no network work afterwards.
    /// Entrypoint scripts routinely run commands that fail.
    fn has_failed_child(&self) -> bool {
        let failures_us = self.record.child_failures_us.get(&self.call.host).into_iter().flatten();
        let last_us = failures_us.filter(|at_us| self.period_us.contains(*at_us)).max();
        let work = [ContactKind::Listen, ContactKind::Served, ContactKind::Response];
        last_us.is_some_and(|at_us| !self.has_contact(*at_us..u64::MAX, &work))
    }
}
