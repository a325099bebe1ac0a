//! Finds the hop at which a value was lost or repeated, and the faults that affected that hop.

use std::collections::{BTreeMap, BTreeSet};

use squall_container::images;
use squall_record::request_trace::{FaultHit, Message, TraceNote};
use squall_record::{
    Contact, ContactKind, Fault, FaultEffects, FaultInterval, HostFault, Name, Operation, Outcome,
    ProcessAction, ProcessLife, RequestTrace,
};

use super::needle::plain;
use super::trail::{Hop, Trail};
use crate::request_trace::diagram::host_index;
use crate::request_trace::fault::format_time;

/// Maximum number of messages, and of file writes, in a trace.
const STEPS_MAX: usize = 20;

/// The indices of the faults' events in the record, and the trace. Its explanation lacks a subject.
type Explanation = (Vec<usize>, RequestTrace);

type Faults<'a> = Vec<&'a FaultInterval<'a>>;

pub(super) struct TracedValue<'a> {
    pub(super) effects: &'a FaultEffects<'a>,
    pub(super) write: &'a Operation,
    pub(super) trail: &'a Trail,
}

impl<'a> TracedValue<'a> {
    /// Explains a loss by the last host that had the value. `control` is the trail of a value that
    /// was not lost.
    pub(super) fn explain_loss(&self, control: Option<&Trail>) -> Explanation {
        let hops = &self.trail.hops;
        let last = hops.iter().rfind(|hop| !(hop.is_read && hop.is_relayed)).unwrap_or(&hops[0]);
        let (from, to) = (self.label(&last.from), self.label(&last.to));
        match last.arrived_us {
            _ if last.is_read => self.lost_in(&last.from, last.sent_us, None, control),
            Some(at_us) => self.lost_in(&last.to, at_us, Some(from), control),
            None => {
                let (sent_us, peers) = (last.sent_us, BTreeSet::from([&last.to]));
                let faults = self.faults(&last.from, &peers, sent_us, self.missing_us(sent_us));
                let at = format_time(sent_us);
                let detail = format!("{from} sent it at {at}, and {to} never received it");
                self.explain(format!("was lost between {from} and {to}"), vec![detail], faults)
            }
        }
    }

    /// Explains a duplicate by the first hop that was repeated during a fault, or else at all.
    pub(super) fn explain_duplicate(&self) -> Explanation {
        let mut by_services: BTreeMap<_, Vec<&Hop>> = BTreeMap::new();
        for hop in self.trail.transfers().filter(|hop| hop.arrived_us.is_some()) {
            by_services.entry(self.services(hop)).or_default().push(hop);
        }
        let repeated = by_services.into_values().filter(|all| all.len() > 1).map(|all| {
            let (first, to_us) = (all[0], all[1].sent_us);
            let peers = BTreeSet::from([&first.to]);
            let mut faults = self.faults(&first.from, &peers, first.sent_us, to_us);
            if faults.is_empty() {
                faults = self.faults(&first.to, &self.servers(&first.to), first.sent_us, to_us);
            }
            (all, faults)
        });
        let Some((all, faults)) = repeated.min_by_key(|(all, it)| (it.is_empty(), all[1].sent_us))
        else {
            let location = "was repeated within a host, or in messages in which it is not visible";
            return self.explain(location.to_owned(), Vec::new(), Vec::new());
        };
        let (from, to) = self.services(all[0]);
        let [first, second] = [all[0], all[1]].map(|hop| format_time(hop.sent_us));
        let detail = format!(
            "{to} received it {} times; {from} sent it at {first} and again at {second}",
            all.len()
        );
        self.explain(format!("was repeated from {from} to {to}"), vec![detail], faults)
    }

    /// Explains a loss in `host`, which at `since_us` received the value from `sender`, or returned
    /// it for the last time.
    fn lost_in(
        &self,
        host: &Name,
        since_us: u64,
        sender: Option<&str>,
        control: Option<&Trail>,
    ) -> Explanation {
        let (name, service, at) = (self.label(host), self.service(host), format_time(since_us));
        let taken = BTreeSet::from_iter(self.trail.transfers().map(|hop| self.services(hop)));
        let control_hops = || control.into_iter().flat_map(Trail::transfers);
        let next = control_hops()
            .filter(|_| sender.is_some())
            .find(|hop| self.service(&hop.from) == service && !taken.contains(&self.services(hop)));
        let stored_us = self.trail.transfers().rfind(|hop| hop.to == *host).map(|hop| hop.sent_us);
        let file =
            self.trail.files.iter().find(|it| it.host == *host && Some(it.at_us) >= stored_us);
        let mut details = vec![format!(
            "{name} {} at {at}{}; {}",
            sender.map_or("last returned it".to_owned(), |it| format!("received it from {it}")),
            next.map_or(String::new(), |hop| format!(
                " and never sent it to {}",
                self.service(&hop.to)
            )),
            file.map_or("no write to a file was observed".to_owned(), |file| {
                format!("it was written to {} at {}", file.path, format_time(file.at_us))
            })
        )];

        let mut peers = self.servers(host);
        let visible =
            self.trail.hops.iter().chain(control_hops()).flat_map(|hop| [&hop.from, &hop.to]);
        let visible = BTreeSet::from_iter(visible.map(|host| self.service(host)));
        let hidden = peers.iter().map(|&peer| self.service(peer));
        let hidden =
            BTreeSet::from_iter(hidden.filter(|it| next.is_none() && !visible.contains(it)));
        let mut until_us = self.missing_us(since_us);
        if let Some(next) = next {
            peers.retain(|peer| self.service(peer) == self.service(&next.to));
            peers.insert(&next.to);
            // The host has skipped the value when it forwards a later one.
            if next.from == *host && next.sent_us > since_us {
                until_us = until_us.min(next.sent_us);
            }
        }
        let is_stored = file.is_some() && next.is_none();
        let exit = self.process(host, since_us).and_then(|process| process.exit);
        let exit = exit.filter(|exit| exit.at_us <= until_us && !is_stored && hidden.is_empty());
        let until_us = exit.map_or(until_us, |exit| exit.at_us);
        let mut faults = self.faults(host, &peers, since_us, until_us);
        if faults.is_empty() && next.is_none() {
            // A replica is a client of its primary.
            let all = self.effects.record.contacts_of(host, 0).map(|contact| &contact.peer);
            faults = self.faults(host, &all.collect(), since_us, until_us);
            faults.retain(|fault| fault.is_on_links());
        }
        // Without a read, the value may have been overwritten before a fault that preserves files.
        if is_stored && sender.is_some() && !faults.iter().any(|fault| may_discard_files(fault)) {
            let hint = faults.first().map_or(String::new(), |fault| {
                let (hosts, at) = (fault.host_list(), format_time(fault.from_us));
                format!(
                    ", or not recovered after the next fault ({hosts}: {} at {at})",
                    fault.event.event
                )
            });
            details.push(format!("it was then overwritten or deleted{hint}"));
            faults.clear();
        }
        if let Some(exit) = exit.filter(|_| faults.is_empty()) {
            let (status, at) = (exit.status, format_time(exit.at_us));
            details.push(format!("{name} exited with status {status} at {at}"));
        }
        // A replica discards the values that its primary has lost.
        let copy = self.trail.transfers().rfind(|hop| hop.to == *host);
        if let Some(copy) = copy.filter(|hop| !hop.is_request && sender.is_none()) {
            let mut earlier = self.faults(&copy.from, &BTreeSet::new(), copy.sent_us, since_us);
            earlier.retain(|fault| fault.event.event.ends_processes());
            if !earlier.is_empty() {
                let source = self.label(&copy.from);
                details.push(format!("{name} got it from {source}, which may have lost it first"));
                faults.splice(0..0, earlier);
            }
        }
        if hidden.is_empty() {
            // A power loss discards what was not synced, and a kill only what was not written.
            let is_volatile = faults.iter().any(|fault| {
                let is_unwritten = fault.event.event.is(ProcessAction::Kill) && file.is_none();
                self.effects.targets(fault, host.as_str())
                    && (is_unwritten || fault.event.event.is(Fault::PowerOff))
            });
            let settings = self.durability(service).filter(|_| is_volatile);
            details.extend(settings.map(|it| format!("{name} is durable only with {it}")));
            return self.explain(format!("was lost in {name}"), details, faults);
        }
        details.push(format!(
            "{name} may have sent it to {}, where TLS, compression or a binary encoding would hide it",
            Vec::from_iter(hidden).join(" or ")
        ));
        self.explain(format!("was last seen in {name}"), details, faults)
    }

    /// Returns the end of the first read that lacks the value and contains one that was written
    /// after `since_us`, or `u64::MAX`. Later faults cannot have caused the loss.
    fn missing_us(&self, since_us: u64) -> u64 {
        let later = self.effects.record.requests.iter().filter_map(|request| {
            let one = request.operation.as_deref()?;
            (one.invoked_us > since_us && one.key == self.write.key).then_some((request, one))
        });
        let (writes, reads): (Vec<_>, Vec<_>) = later.partition(|(_, one)| one.f == self.write.f);
        let written = BTreeSet::from_iter(writes.iter().map(|(_, one)| plain(one.argument())));
        let value = plain(self.write.argument());
        let first = reads.iter().filter(|(_, one)| one.outcome == Outcome::Ok).find(|(_, read)| {
            let all =
                read.output.as_array().map_or(std::slice::from_ref(&read.output), Vec::as_slice);
            let all = BTreeSet::from_iter(all.iter().map(plain));
            !all.contains(&value) && !all.is_disjoint(&written)
        });
        first.map_or(u64::MAX, |(request, _)| request.ended_us())
    }

    /// Returns the first fault in a period that affected `host`, one of its `peers` or the link
    /// between them, and those that were concurrent with it.
    fn faults(&self, host: &Name, peers: &BTreeSet<&Name>, from_us: u64, to_us: u64) -> Faults<'a> {
        let effects = self.effects;
        let started_us = self.process(host, from_us).map_or(0, |process| process.started_us);
        let mut all = Vec::from_iter(effects.faults.iter().filter(|fault| {
            let is_kill = fault.event.event.ends_processes();
            if effects.targets(fault, host.as_str()) {
                return fault.overlaps(from_us, to_us) && (!is_kill || fault.from_us >= started_us);
            }
            peers.iter().any(|&peer| {
                // A container without a health check is ready before its program listens.
                let mut contacts = effects.record.contacts_of(peer, fault.from_us);
                let is_down = is_kill
                    && fault.from_us <= from_us
                    && contacts
                        .find(|it| it.kind == ContactKind::Listen)
                        .is_some_and(|it| it.at_us > from_us);
                let (host, peer) = (host.clone(), peer.clone());
                let contact = Contact { host, at_us: from_us, kind: ContactKind::Request, peer };
                (is_down || fault.overlaps(from_us, to_us)) && effects.spans(fault, &contact)
            })
        }));
        let end_us = all.first().and_then(|first| first.to_us).unwrap_or(u64::MAX);
        all.retain(|fault| fault.from_us <= end_us.max(from_us));
        all
    }

    fn explain(&self, location: String, details: Vec<String>, faults: Faults<'a>) -> Explanation {
        let mut trace = RequestTrace::default();
        let mut path = Vec::new();
        for hop in self.trail.transfers().take(STEPS_MAX) {
            let (from, to) = (self.label(&hop.from), self.label(&hop.to));
            if !path.contains(&(from, to)) {
                path.push((from, to));
            }
            let [from, to] = [from, to].map(|name| host_index(&mut trace, &name.into()));
            let what = if hop.is_request { "request" } else { "response" }.to_owned();
            let (sent_us, arrived_us) = (hop.sent_us, hop.arrived_us);
            trace.messages.push(Message {
                from,
                to,
                sent_us,
                arrived_us,
                what,
                is_repeated: false,
            });
        }
        for file in self.trail.files.iter().take(STEPS_MAX) {
            let host = host_index(&mut trace, &self.label(&file.host).into());
            let what = format!("wrote it to {}", file.path);
            trace.notes.push(TraceNote { host, at_us: file.at_us, what });
        }
        let mut indices = Vec::new();
        for fault in &faults {
            let mut events = self.effects.record.events.iter();
            indices.extend(events.position(|event| std::ptr::eq(event, fault.event)));
            for timed in fault.events() {
                let host = (!fault.is_on_links()).then(|| host_index(&mut trace, &timed.host));
                let (what, hosts) = (timed.event.to_string(), Vec::from_iter(host));
                trace.faults.push(FaultHit {
                    what,
                    hosts,
                    from_us: fault.from_us,
                    to_us: fault.to_us,
                });
            }
        }
        let path = Vec::from_iter(path.iter().map(|(from, to)| format!("{from} → {to}")));
        let mut lines = vec![location];
        lines.extend((!path.is_empty()).then(|| format!("path: {}", path.join(", "))));
        lines.extend(details);
        if faults.is_empty() {
            lines.push("no fault is known to have affected this hop".to_owned());
        }
        if self.trail.is_number {
            lines.push(
                "this is uncertain, because a number can also occur in other data".to_owned(),
            );
        }
        (indices, RequestTrace { why: lines.join("\n"), ..trace })
    }

    /// Returns the durability settings of a service's well-known image.
    fn durability(&self, service: &str) -> Option<&'static str> {
        let all = self.effects.record.origin.containers.iter();
        let mut containers = all.filter(|it| it.name.split('/').next() == Some(service));
        containers.find_map(|it| images::known(it.image.as_deref()?)?.durability)
    }

    /// Returns the hosts to which `host` sent requests.
    fn servers(&self, host: &Name) -> BTreeSet<&'a Name> {
        let all = self.effects.record.contacts_of(host, 0);
        all.filter(|it| it.kind == ContactKind::Request).map(|it| &it.peer).collect()
    }

    /// Returns the process that `host` ran at `at_us`.
    fn process(&self, host: &Name, at_us: u64) -> Option<&'a ProcessLife<'a>> {
        self.effects
            .processes
            .iter()
            .rfind(|it| it.host() == host && (it.started_us..=it.ended_us()).contains(&at_us))
    }

    /// Returns the name of a host's service, or its own if the service has had other hosts.
    fn label<'n>(&'n self, host: &'n Name) -> &'n str {
        let service = self.service(host);
        let mut hosts = self.effects.processes.iter().map(ProcessLife::host);
        let has_others = hosts.any(|other| other != host && self.service(other) == service);
        if has_others { host.as_str() } else { service }
    }

    fn service<'n>(&'n self, host: &'n Name) -> &'n str {
        self.effects.pods.service(host.as_str())
    }

    fn services<'n>(&'n self, hop: &'n Hop) -> (&'n str, &'n str) {
        (self.service(&hop.from), self.service(&hop.to))
    }
}

/// Returns true if a fault can remove data that was written to a file.
fn may_discard_files(fault: &FaultInterval<'_>) -> bool {
    matches!(
        fault.event.event.fault(),
        Some(
            Fault::PowerOff
                | Fault::Damage(_)
                | Fault::Host(HostFault::Disk(_))
                | Fault::Process(ProcessAction::Recreate)
                | Fault::Scale(_)
                | Fault::Kubectl(_)
                | Fault::Pod(_)
                | Fault::Command(_)
        )
    )
}
