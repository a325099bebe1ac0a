//! Captures network events for request tracing: all events while a selected request is in flight,
//! plus address assignments and connection initiators for the whole run.
//!
//! This runs on the simulation thread, so it must not consume entropy, as a `HashMap` does. That
//! would change the run.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use squall_engine::HostId;
use squall_engine::observe::{
    NetworkEvent, NetworkEventKind, PacketKind, SocketCall, SocketOperation, TracedPacket,
};
use squall_record::Name;
use xxhash_rust::xxh3::xxh3_64;

use super::summary::{self, MessageSummary};
use crate::host_table::DNS_PORT;

/// Identifies a connection by the initiator's socket address and the peer's IP address.
pub(super) type ObservedConnection = (SocketAddr, IpAddr);

#[derive(Default)]
pub(super) struct ObservedTraffic {
    /// The non-overlapping time spans in which all events are captured.
    spans: Vec<(u64, u64)>,
    pub(super) events: Vec<ObservedEvent>,
    names: BTreeMap<HostId, Name>,
    /// The owners of each address, with the time at which each acquired it.
    owners: BTreeMap<IpAddr, Vec<(u64, Name)>>,
    opened: BTreeSet<ObservedConnection>,
    /// The event index of each packet in flight, keyed by the packet's identity.
    in_flight: BTreeMap<(SocketAddr, SocketAddr, PacketKind, u64, u64), usize>,
}

pub(super) struct ObservedEvent {
    pub(super) at_us: u64,
    pub(super) host: HostId,
    pub(super) what: ObservedKind,
}

pub(super) enum ObservedKind {
    Call(SocketCall),
    Packet(CapturedPacket),
}

#[derive(Clone)]
pub(super) struct CapturedPacket {
    pub(super) source: SocketAddr,
    pub(super) target: SocketAddr,
    pub(super) kind: PacketKind,
    pub(super) sequence: u64,
    pub(super) sent_us: u64,
    pub(super) arrived_us: Option<u64>,
    pub(super) summary: Option<MessageSummary>,
}

impl ObservedTraffic {
    pub(super) fn during(mut spans: Vec<(u64, u64)>) -> Self {
        spans.sort_unstable();
        let mut merged: Vec<(u64, u64)> = Vec::new();
        for (from, to) in spans {
            match merged.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                _ => merged.push((from, to)),
            }
        }
        Self { spans: merged, ..Self::default() }
    }

    pub(super) fn record(&mut self, event: &NetworkEvent<'_>) {
        let at_us = event.at_ns / 1_000;
        let after = self.spans.partition_point(|(from, _)| *from <= at_us);
        let is_kept = after > 0 && at_us <= self.spans[after - 1].1;
        let what = match &event.what {
            NetworkEventKind::Address(name, address) => {
                let name = Name::from(*name);
                let owners = self.owners.entry(*address).or_default();
                owners.push((at_us, name.clone()));
                self.names.insert(event.host, name);
                return;
            }
            NetworkEventKind::Call(call) => {
                if call.operation == SocketOperation::Connect {
                    self.opened.insert((call.local, call.remote.ip()));
                }
                ObservedKind::Call(*call)
            }
            NetworkEventKind::Sent(traced) | NetworkEventKind::Lost(traced) if is_kept => {
                let is_lost = matches!(event.what, NetworkEventKind::Lost(_));
                if is_lost && self.in_flight.remove(&key(traced)).is_some() {
                    return; // lost at the receiver; the send is already recorded
                }
                if !is_lost {
                    self.in_flight.insert(key(traced), self.events.len());
                }
                ObservedKind::Packet(self.packet(traced, at_us))
            }
            NetworkEventKind::Delivered(traced) => {
                if let Some(index) = self.in_flight.remove(&key(traced))
                    && let ObservedKind::Packet(packet) = &mut self.events[index].what
                {
                    packet.arrived_us = Some(at_us);
                }
                return;
            }
            NetworkEventKind::Sent(_)
            | NetworkEventKind::Lost(_)
            | NetworkEventKind::Payload(..) => return,
        };
        if is_kept {
            self.events.push(ObservedEvent { at_us, host: event.host, what });
        }
    }

    fn packet(&self, traced: &TracedPacket<'_>, sent_us: u64) -> CapturedPacket {
        let is_request = self.is_opened_by(traced.source, traced.target);
        let summary = match traced.kind {
            PacketKind::Data => Some(summary::summarize(traced.data, is_request)),
            // Datagrams are assumed to be DNS messages.
            PacketKind::Datagram => {
                Some(summary::dns(traced.data, traced.target.port() == DNS_PORT))
            }
            _ => None,
        };
        CapturedPacket {
            source: traced.source,
            target: traced.target,
            kind: traced.kind,
            sequence: traced.sequence,
            sent_us,
            arrived_us: None,
            summary,
        }
    }

    /// Returns true if `local` initiated the connection to `remote`.
    pub(super) fn is_opened_by(&self, local: SocketAddr, remote: SocketAddr) -> bool {
        self.opened.contains(&(local, remote.ip()))
    }

    pub(super) fn name(&self, host: HostId) -> Name {
        let name = self.names.get(&host).cloned();
        name.unwrap_or_else(|| "?".into())
    }

    /// Returns the host that had `address` at `at_us`, or the address itself if no host did.
    pub(super) fn owner(&self, address: IpAddr, at_us: u64) -> Name {
        let owners = self.owners.get(&address).map_or(&[][..], Vec::as_slice);
        let until = owners.partition_point(|(since_us, _)| *since_us <= at_us);
        match owners.get(until.saturating_sub(1)) {
            Some((_, name)) => name.clone(),
            None => address.to_string().into(),
        }
    }
}

fn key(traced: &TracedPacket<'_>) -> (SocketAddr, SocketAddr, PacketKind, u64, u64) {
    let TracedPacket { source, target, kind, sequence, created_ns, .. } = *traced;
    // Datagrams have no sequence numbers, and glibc sends two queries at the same instant.
    let sequence = match kind {
        PacketKind::Datagram => xxh3_64(traced.data),
        _ => sequence,
    };
    (source, target, kind, sequence, created_ns)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simultaneous_datagrams_are_tracked_separately() {
        let mut traffic = ObservedTraffic::during(vec![(0, 10)]);
        let traced = |data| TracedPacket {
            source: "10.0.0.1:4000".parse().unwrap(),
            target: "10.0.0.2:53".parse().unwrap(),
            kind: PacketKind::Datagram,
            sequence: 0,
            created_ns: 0,
            data,
            tcp: Default::default(),
        };
        let mut record = |at_ns, what| {
            let host = HostId(1);
            traffic.record(&NetworkEvent { at_ns, host, what });
        };
        record(1_000, NetworkEventKind::Sent(traced(b"A")));
        record(1_000, NetworkEventKind::Sent(traced(b"AAAA")));
        record(2_000, NetworkEventKind::Delivered(traced(b"A")));
        record(3_000, NetworkEventKind::Delivered(traced(b"AAAA")));
        let arrived = traffic.events.iter().map(|one| match &one.what {
            ObservedKind::Packet(packet) => packet.arrived_us,
            ObservedKind::Call(_) => None,
        });
        assert_eq!(arrived.collect::<Vec<_>>(), [Some(2), Some(3)]);
    }
}
