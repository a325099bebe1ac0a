//! Finds the service that does not recover from a fault, from the contacts and the logs of a run.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::signature::pattern;
use squall_record::untrusted::one_line;
use squall_record::{ContactKind, Line, Name, Pods, RequestRecord, RunRecord, TimedEvent};

use crate::time::clock;

/// A contact within this time before a fault or a failed request belongs to the traffic of that moment.
const RECENT_US: u64 = 10_000_000;

/// The shortest latency of a request that has waited for a timeout.
const WAIT_MIN_US: u64 = 100_000;

const LOG_LINES_MAX: usize = 3;
const LOG_CHARS_MAX: usize = 240;

/// The service that most likely makes requests fail.
#[derive(Clone, Copy)]
pub(crate) enum FailingService<'a> {
    /// It no longer sends anything to a dependency.
    Disconnected {
        service: &'a str,
        peer: &'a str,
    },
    /// It does not respond, although its caller keeps trying.
    Unresponsive {
        service: &'a str,
        caller: &'a str,
    },
    Other(&'a str),
}

/// The time of the last contact of each kind from one service or client to another.
pub(crate) struct LastContacts<'a> {
    record: &'a RunRecord,
    pods: Pods<'a>,
    at_us: BTreeMap<(&'a str, &'a str, ContactKind), u64>,
}

impl<'a> LastContacts<'a> {
    pub(crate) fn new(record: &'a RunRecord) -> Self {
        let (pods, mut at_us) = (Pods::new(&record.changes), BTreeMap::new());
        for contact in record.contacts.iter().flatten() {
            let [host, peer] = [&contact.host, &contact.peer].map(|it| pods.service(it.as_str()));
            let last_us = at_us.entry((host, peer, contact.kind)).or_default();
            *last_us = contact.at_us.max(*last_us);
        }
        Self { record, pods, at_us }
    }

    /// Returns the last service on the path of a failed request that has lost a dependency, or else has
    /// new log lines, or else was reached at all. `steps` are the faults and repairs before the request.
    pub(crate) fn failing_service(
        &self,
        request: &'a RequestRecord,
        steps: &[&'a TimedEvent],
    ) -> Option<FailingService<'a>> {
        let fault_us = steps.first()?.at_us;
        let recent_us = request.sent_us.saturating_sub(RECENT_US).max(steps.last()?.at_us);
        let mut path = vec![request.client.as_str()];
        let mut index = 0;
        while let Some(&host) = path.get(index) {
            let mut peers = self.peers(host, recent_us);
            peers.retain(|peer| !path.contains(peer));
            path.extend(peers);
            index += 1;
        }
        let targets = self.targets(steps);
        let services = path[1..].iter().rev().copied();
        let disconnected = services.clone().find_map(|service| {
            let peers = self.lost_peers(service, fault_us, recent_us);
            let peer = *peers.iter().find(|peer| targets.contains(*peer))?;
            let is_recent = |kind| self.last(service, peer, kind) > Some(recent_us);
            // A request that fails immediately has not waited for the peer.
            let has_waited = request.latency_us >= WAIT_MIN_US && is_recent(ContactKind::Request);
            Some(if has_waited || is_recent(ContactKind::Failure) {
                FailingService::Unresponsive { service: peer, caller: service }
            } else {
                FailingService::Disconnected { service, peer }
            })
        });
        let is_logging =
            |service: &&str| self.new_lines(service, fault_us).any(|it| it.at_us >= recent_us);
        let mut others = services.clone().filter(is_logging).chain(services);
        disconnected.or_else(|| others.next().map(FailingService::Other))
    }

    /// Returns the only service that calls a target of `steps`, and that target, if `request` failed
    /// long after them. [`Self::failing_service`] cannot identify the service after recovery.
    pub(crate) fn late_caller(
        &self,
        request: &RequestRecord,
        steps: &[&'a TimedEvent],
    ) -> Option<(&'a str, &'a str)> {
        let (targets, last_us) = (self.targets(steps), steps.last()?.at_us);
        let is_server =
            |name: &str| self.at_us.keys().any(|it| it.1 == name && it.2 == ContactKind::Request);
        let calls = self.at_us.keys().filter(|(from, to, kind)| {
            *kind == ContactKind::Request && from != to && targets.contains(to) && is_server(from)
        });
        match Vec::from_iter(calls)[..] {
            [(from, to, _)] if request.sent_us > last_us + RECENT_US => Some((from, to)),
            _ => None,
        }
    }

    /// Returns the services that `service` used at the time of a fault, and that have not responded
    /// to it since `recent_us`.
    pub(crate) fn lost_peers(
        &self,
        service: &'a str,
        fault_us: u64,
        recent_us: u64,
    ) -> Vec<&'a str> {
        let mut peers = self.peers(service, fault_us.saturating_sub(RECENT_US));
        peers.retain(|peer| {
            self.last(service, peer, ContactKind::Response).is_some_and(|it| it < recent_us)
        });
        peers
    }

    /// Returns a service that has never responded to `service`, and to which a connection has failed since
    /// `fault_us`. This happens if it has taken over the address of a replaced container.
    pub(crate) fn wrong_peer(&self, service: &'a str, fault_us: u64) -> Option<&'a str> {
        let mut failures = self.at_us.iter().filter(|((from, to, kind), at_us)| {
            *from == service
                && *to != service
                && *kind == ContactKind::Failure
                && **at_us >= fault_us
        });
        failures.find_map(|((_, to, _), _)| {
            self.last(service, to, ContactKind::Response).is_none().then_some(*to)
        })
    }

    /// Describes the connections of `service` to `peer` before and after a fault.
    pub(crate) fn describe(&self, service: &'a str, peer: &'a str) -> String {
        let [request, response] = [ContactKind::Request, ContactKind::Response]
            .map(|kind| self.last(service, peer, kind).map(clock));
        let (request, response) = (request.unwrap_or_default(), response.unwrap_or_default());
        format!("{service} → {peer}: last response at {response}, last attempt at {request}")
    }

    /// Returns the first log lines of a service since `from_us` that are unlike all earlier ones.
    pub(crate) fn first_new_lines(&self, service: &str, from_us: u64) -> Vec<(u64, String)> {
        let mut seen = BTreeSet::new();
        let lines = self
            .new_lines(service, from_us)
            .filter(|it| seen.insert(pattern::from_message(&it.text)));
        let quote =
            |it: &Line| (it.at_us, format!("{service} | {}", one_line(&it.text, LOG_CHARS_MAX)));
        lines.take(LOG_LINES_MAX).map(quote).collect()
    }

    pub(crate) fn service(&self, host: &'a Name) -> &'a str {
        self.pods.service(host.as_str())
    }

    fn targets(&self, steps: &[&'a TimedEvent]) -> BTreeSet<&'a str> {
        let hosts =
            steps.iter().flat_map(|it| it.targets.iter().chain(&it.peers).chain([&it.host]));
        hosts.map(|it| self.service(it)).collect()
    }

    /// Omits indented lines, which continue a message.
    fn new_lines(&self, service: &str, from_us: u64) -> impl Iterator<Item = &'a Line> {
        let own =
            self.record.log.output().filter(|it| self.pods.service(it.host.as_str()) == service);
        let (before, after): (Vec<_>, Vec<_>) = own.partition(|it| it.at_us < from_us);
        let known = BTreeSet::from_iter(before.iter().map(|it| pattern::from_message(&it.text)));
        after.into_iter().filter(move |it| {
            !it.text.starts_with([' ', '\t'])
                && it.text.contains(char::is_alphabetic)
                && !known.contains(&pattern::from_message(&it.text))
        })
    }

    /// Returns the other services to which `host` has sent a request since `from_us`.
    fn peers(&self, host: &str, from_us: u64) -> Vec<&'a str> {
        let all = self.at_us.iter().filter(|((from, to, kind), at_us)| {
            *from == host && *to != host && *kind == ContactKind::Request && **at_us >= from_us
        });
        all.map(|((_, peer, _), _)| *peer).collect()
    }

    fn last(&self, host: &'a str, peer: &'a str, kind: ContactKind) -> Option<u64> {
        self.at_us.get(&(host, peer, kind)).copied()
    }
}
