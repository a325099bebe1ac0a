//! Finds the event at which a value was lost or repeated. Each [`ValueCause`] needs a recorded event, and
//! without one the result is only where the value was last seen.

use std::collections::{BTreeMap, BTreeSet};

use squall_container::images;
use squall_record::request_trace::{Message, TraceNote};
use squall_record::untrusted::one_line;
use squall_record::{
    AnomalyKind, ContactKind, Fault, FaultEffects, Name, Operation, ProcessLife, RequestRecord,
    RequestTrace, ValueCause, ValueTrace, pod_name,
};

use super::related::has_surviving_write;
use super::search::Occurrences;
use super::trail::{Hop, Trail};
use crate::request_trace::diagram::host_index;

/// Maximum number of messages, and of file writes, in a diagram.
const STEPS_MAX: usize = 20;

/// Maximum number of messages in the evidence.
const HOPS_MAX: usize = 2;

/// Maximum length of a quoted value, in characters.
const VALUE_CHARS_MAX: usize = 60;

pub(super) struct TracedValue<'a> {
    effects: &'a FaultEffects<'a>,
    request: &'a RequestRecord,
    write: &'a Operation,
    /// The value as reports quote it.
    text: String,
    pub(super) trail: Trail,
}

/// The values of [`RelatedOperations`](super::RelatedOperations) that could be traced.
pub(super) struct Comparison<'a> {
    pub(super) control: Option<TracedValue<'a>>,
    pub(super) earlier: Option<TracedValue<'a>>,
    pub(super) concurrent: Vec<TracedValue<'a>>,
    /// The hosts that got a request from any other during the last read, if there is one.
    pub(super) called: Option<BTreeSet<&'a Name>>,
}

impl<'a> TracedValue<'a> {
    /// Returns the value of the write at `index`, or the reason why it cannot be traced.
    pub(super) fn new(
        effects: &'a FaultEffects<'a>,
        index: usize,
        found: Option<&Occurrences>,
    ) -> Result<Self, &'static str> {
        let request = &effects.record.requests[index];
        let found = found.zip(request.operation.as_deref());
        let (found, write) = found.ok_or("they are not unique among the written values")?;

        let text = one_line(&write.argument().to_string(), VALUE_CHARS_MAX);
        Ok(Self { effects, request, write, text, trail: Trail::new(found, write, effects)? })
    }

    /// Sets the cause of `result`, with its evidence and its diagram.
    pub(super) fn explain(&self, others: &Comparison<'_>, result: &mut ValueTrace) {
        let acknowledgement = format!("the client got {} for {}", self.request.outcome, self.text);
        result.evidence.push((self.request.ended_us(), acknowledgement));
        result.trace = self.diagram();

        if result.kind == AnomalyKind::Duplicated {
            self.explain_duplicate(others, result);
        } else {
            self.explain_loss(others, result);
        }
    }

    /// Finds the first service that sent the value more often than it sent the control.
    fn explain_duplicate(&self, others: &Comparison<'_>, result: &mut ValueTrace) {
        let control = others.control.as_ref();
        let to_same = self.first_repeat(control, true);
        // A proxy may repeat a write to another service. Without a control, two receivers may be normal.
        let to_any = control.and_then(|_| self.first_repeat(control, false));
        let repeat = match (to_same, to_any) {
            (Some((_, same)), Some((_, any)))
                if self.service(&same.from) != self.service(&any.from)
                    && any.sent_us < same.sent_us =>
            {
                to_any
            }
            _ => to_same.or(to_any),
        };
        let Some((first, again)) = repeat else {
            result.notes.push("no visible message repeated the value".to_owned());
            return;
        };

        let (from, to) = self.services(again);
        result.cause = if again.is_request {
            ValueCause::Resent { from, to }
        } else {
            ValueCause::Redelivered { from, to }
        };
        result.at_us = again.sent_us;
        result.period_us = first.sent_us..again.sent_us;
        result.evidence.push((first.sent_us, self.describe(first)));
        result.evidence.push((again.sent_us, format!("{} again", self.describe(again))));
    }

    /// Returns the earliest message that exceeds the count of `control`, and the first one of its group. See
    /// [`Self::sends`].
    fn first_repeat(&self, control: Option<&Self>, by_receiver: bool) -> Option<(&Hop, &Hop)> {
        let normal = control.map(|it| it.sends(by_receiver)).unwrap_or_default();
        let repeats = self.sends(by_receiver).into_iter().filter_map(|(key, all)| {
            Some((all[0], *all.get(normal.get(&key).map_or(1, Vec::len))?))
        });
        repeats.min_by_key(|(_, again)| again.sent_us)
    }

    fn explain_loss(&self, others: &Comparison<'_>, result: &mut ValueTrace) {
        // An item that is stored or read again has not advanced.
        let mut taken = BTreeSet::new();
        let delivered = self.trail.transfers().filter(|hop| hop.arrived_us.is_some());
        let new_hops = Vec::from_iter(delivered.filter(|hop| taken.insert(self.services(hop))));
        let unread = self.trail.transfers().rfind(|hop| !taken.contains(&self.services(hop)));
        let shown = unread.into_iter().chain(new_hops.iter().copied().rev());
        let shown = shown.filter(|hop| self.effects.pods.get(hop.from.as_str()).is_some());
        result.evidence.extend(shown.take(HOPS_MAX).map(|hop| (hop.sent_us, self.describe(hop))));

        let mut hops = self.trail.hops.iter();
        let last = match result.kind {
            AnomalyKind::Lost => hops
                .rfind(|hop| if hop.is_read { !hop.is_relayed } else { hop.arrived_us.is_some() }),
            _ => new_hops.last().copied(),
        };
        let host;
        (host, result.at_us) = match (last, self.trail.files.last()) {
            (Some(hop), _) if hop.is_read => {
                let text = format!("{} returned it for the last time", self.label(&hop.from));
                result.evidence.push((hop.sent_us, text));
                (&hop.from, hop.sent_us)
            }
            (Some(hop), _) => (&hop.to, hop.arrived_us.unwrap_or(hop.sent_us)),
            (None, Some(file)) => (&file.host, file.at_us),
            (None, None) => {
                return result.notes.push("no host read a message with the value".to_owned());
            }
        };
        let file = self.trail.files.iter().find(|it| it.host == *host);
        result.evidence.extend(
            file.map(|it| (it.at_us, format!("{} wrote it to {}", self.label(host), it.path))),
        );

        // A value that returns to its writer is part of a read-modify-write, and is not forwarded.
        let service = self.service(host);
        let control_hops = others.control.iter().flat_map(|it| it.trail.transfers());
        let next = unread.into_iter().chain(control_hops).find(|hop| {
            let (from, to) = self.services(hop);
            let is_forwarded = last
                .is_some_and(|it| !it.is_read && (!it.is_request || to != self.service(&it.from)));
            is_forwarded && from == service && !taken.contains(&(from, to))
        });

        let has_sent = taken.iter().any(|(from, _)| *from == service);
        let has_had = |host: &Name| {
            let service = self.service(host);
            taken.iter().any(|(from, to)| *from == service || *to == service)
        };
        result.cause = match (next, last) {
            (Some(next), _) if next.is_request && next.arrived_us.is_some() && !has_sent => {
                let normal = others
                    .control
                    .iter()
                    .map(|it| format!("{}, for comparison", it.describe(next)));
                result.evidence.extend(normal.map(|text| (next.sent_us, text)));
                ValueCause::NotSent { service }
            }
            (Some(next), _) if !has_had(&next.to) => {
                ValueCause::NotReceived { from: service, to: self.service(&next.to) }
            }
            (_, Some(last)) if result.kind != AnomalyKind::Lost => {
                ValueCause::LastSent { from: self.service(&last.from), to: service }
            }
            _ => self.explain_last_host(host, others, result),
        };
    }

    /// Returns the event that removed the value from the last host that had it, if there is one.
    fn explain_last_host(
        &self,
        host: &Name,
        others: &Comparison<'_>,
        result: &mut ValueTrace,
    ) -> ValueCause {
        let FaultEffects { record, faults, processes, .. } = self.effects;
        let service = self.service(host);
        let files = Vec::from_iter(self.trail.files.iter().filter(|it| it.host == *host));

        let hops = [self].into_iter().chain(&others.control).flat_map(|it| &it.trail.hops);
        let visible =
            BTreeSet::from_iter(hops.flat_map(|it| [&it.from, &it.to]).map(|it| self.service(it)));
        let mut requests = record.contacts_of(host, 0).filter(|it| it.kind == ContactKind::Request);
        let hidden =
            requests.find(|it| files.is_empty() && !visible.contains(&self.service(&it.peer)));
        result.notes.extend(hidden.map(|it| {
            format!(
                "{service} also called {}, where TLS or an encoding can hide a value",
                self.service(&it.peer)
            )
        }));

        // A service that was not read may still have the value.
        let is_unread = others
            .called
            .as_ref()
            .is_some_and(|all| all.iter().all(|it| self.service(it) != service));
        result
            .notes
            .extend(is_unread.then(|| format!("{service} got no request during the last read")));
        if hidden.is_some() || is_unread {
            return ValueCause::LastSeen { service };
        } else if let Some((other, hop)) = self.find_overwrite(host, others) {
            let text = format!(
                "{} with the earlier values, and without {}",
                other.describe(hop),
                self.text
            );
            result.evidence.push((hop.sent_us, text));
            return ValueCause::Overwritten { service };
        }

        let period_us = result.at_us..=result.period_us.end;
        let is_discarded = record.activities.iter().any(|it| {
            pod_name(it.container.as_str()) == host.as_str()
                && period_us.contains(&it.at_us)
                && it.discarded.iter().any(|it| files.iter().any(|file| file.path == it.path))
        });
        let is_replaced = faults.iter().any(|fault| {
            fault.event.event.fault().is_some_and(Fault::replaces_container)
                && period_us.contains(&fault.from_us)
                && self.effects.targets(fault, host.as_str())
                && !has_surviving_write(&record.requests, self.write, fault.from_us)
        });
        // Only the files of guests are searched.
        let has_stopped = record.origin.is_guest(service.as_str())
            && processes.iter().any(|it| {
                it.host() == host
                    && it.started_us <= result.at_us
                    && period_us.contains(&it.ended_us())
            });

        let image = record.origin.container(service.as_str()).and_then(|it| it.image.as_deref());
        let durability = image.and_then(|it| images::known(it)?.durability);
        let durability = durability.map(|it| format!("{service} is durable only with {it}"));
        let cause;
        (cause, result.help) = match files.first() {
            Some(_) if is_discarded => (ValueCause::Discarded { service }, durability),
            Some(_) if is_replaced => (ValueCause::Replaced { service }, None),
            None if has_stopped => (ValueCause::NotStored { service }, durability),
            _ => (ValueCause::LastSeen { service }, None),
        };
        cause
    }

    /// Returns the first later message to `host` that has both a concurrent and an earlier value.
    fn find_overwrite<'o>(
        &self,
        host: &Name,
        others: &'o Comparison<'o>,
    ) -> Option<(&'o TracedValue<'o>, &'o Hop)> {
        let own = self.trail.transfers().rfind(|hop| hop.to == *host)?;
        let earlier = others.earlier.as_ref()?.trail.transfers().filter(|hop| hop.to == *host);
        let earlier = BTreeSet::from_iter(earlier.map(|hop| (&hop.from, hop.sent_us)));

        let hops = others
            .concurrent
            .iter()
            .flat_map(|other| other.trail.transfers().map(move |hop| (other, hop)));
        let later = hops.filter(|(_, hop)| {
            hop.to == *host
                && hop.sent_us > own.sent_us
                && earlier.contains(&(&hop.from, hop.sent_us))
        });
        later.min_by_key(|(_, hop)| hop.sent_us)
    }

    fn diagram(&self) -> RequestTrace {
        let mut trace = RequestTrace::default();
        for hop in self.trail.transfers().take(STEPS_MAX) {
            let [from, to] = [&hop.from, &hop.to].map(|it| host_index(&mut trace, &self.label(it)));
            let what = if hop.is_request { "request" } else { "response" }.to_owned();
            let Hop { sent_us, arrived_us, .. } = *hop;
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
            let host = host_index(&mut trace, &self.label(&file.host));
            let what = format!("wrote it to {}", file.path);
            trace.notes.push(TraceNote { host, at_us: file.at_us, what });
        }
        trace
    }

    /// Groups the delivered messages by their sending service, their direction and their receiver. Without
    /// `by_receiver`, the requests to all receivers are one group.
    fn sends(&self, by_receiver: bool) -> BTreeMap<(Name, bool, Option<Name>), Vec<&Hop>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for hop in self.trail.transfers().filter(|hop| hop.arrived_us.is_some()) {
            let (from, to) = self.services(hop);
            let to = (by_receiver || !hop.is_request).then_some(to);
            groups.entry((from, hop.is_request, to)).or_default().push(hop);
        }
        groups
    }

    /// Returns `api → db  "order7"`.
    fn describe(&self, hop: &Hop) -> String {
        let unread = if hop.arrived_us.is_none() { ", which was never read" } else { "" };
        format!("{} → {}  {}{unread}", self.label(&hop.from), self.label(&hop.to), self.text)
    }

    /// Returns the name of a host's service, or its own if the service has had other hosts.
    fn label(&self, host: &Name) -> Name {
        let service = self.service(host);
        let mut hosts = self.effects.processes.iter().map(ProcessLife::host);
        let has_others = hosts.any(|other| other != host && self.service(other) == service);
        if has_others { host.clone() } else { service }
    }

    fn service(&self, host: &Name) -> Name {
        let FaultEffects { pods, record, .. } = self.effects;
        if record.origin.clients.contains_key(host) {
            "the client".into()
        } else {
            pods.service(host.as_str()).into()
        }
    }

    fn services(&self, hop: &Hop) -> (Name, Name) {
        (self.service(&hop.from), self.service(&hop.to))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use squall_record::{HttpResult, RunRecord};

    use super::*;

    /// Explains a duplicate that `queue` sent to each of `receivers`. It sent the control only to `a`.
    fn cause(receivers: &[&str], is_request: bool) -> ValueCause {
        let record = RunRecord::default();
        let effects = FaultEffects::new(&record);
        let request = RequestRecord::new("load".into(), 0, 0, HttpResult::Status(200));
        let write = json!({
            "source": "load", "process": "p", "f": "add", "outcome": "ok", "invoked_us": 0, "invoke_index": 0,
        });
        let write = serde_json::from_value(write).unwrap();

        let value = |receivers: &[&str]| {
            let hops = (0..).zip(receivers).map(|(sent_us, to)| Hop {
                from: "queue".into(),
                to: (*to).into(),
                sent_us,
                arrived_us: Some(sent_us),
                is_request,
                is_read: false,
                is_relayed: false,
            });
            let trail = Trail { hops: hops.collect(), files: Vec::new(), is_number: false };
            TracedValue {
                effects: &effects,
                request: &request,
                write: &write,
                text: String::new(),
                trail,
            }
        };
        let control = Some(value(&["a"]));
        let others = Comparison { control, earlier: None, concurrent: Vec::new(), called: None };

        let mut result = ValueTrace::default();
        value(receivers).explain_duplicate(&others, &mut result);
        result.cause
    }

    #[test]
    fn item_is_redelivered_only_if_the_same_service_receives_it_twice() {
        let from = || "queue".into();
        assert_eq!(
            cause(&["a", "a"], false),
            ValueCause::Redelivered { from: from(), to: "a".into() }
        );
        assert_eq!(cause(&["a", "b"], false), ValueCause::default());
        assert_eq!(cause(&["a", "b"], true), ValueCause::Resent { from: from(), to: "b".into() });
    }
}
