//! One direction of a link, with the state that it retains between packets.
//!
//! The stages, in order: partition, duplication, loss, rate limit and queue, corruption, delay.
//! This corresponds to a netem qdisc with a tbf child.
//!
//! Packets stay in order unless netem would reorder them: with one of netem's jitter distributions
//! a packet can overtake one with a longer delay, and a packet selected by `reorder` skips the
//! delay. `JitterDistribution::Above` models queueing and preserves the order.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use squall_fault::Link;
use squall_fault::SeededRandom;
use squall_fault::link::JitterDistribution;

use super::PacketOutcome;
use super::bucket::LinkBucket;
use super::sampling::{CorrelatedRandom, quantile};
use crate::kernel::packet::{Packet, PacketBody};
use crate::time::{US, ns};

/// Size in bytes of the Ethernet header, which qdiscs count in addition to the IP packet.
const FRAME_HEADER: u64 = 14;
/// Size in bytes of the IP header of each fragment.
const IP_HEADER: u64 = 20;
/// The minimum MTU of an IPv4 link (RFC 791).
const MTU_MIN: u16 = 68;
/// Latency of a reordered packet, which skips netem's queue but still crosses the physical link.
const WIRE_NS: u64 = 100 * US;

#[derive(Default)]
pub(super) struct LinkChannel {
    link: Link,
    bucket: LinkBucket,
    /// True while the Gilbert-Elliott loss model is in its bad state.
    is_bad: bool,
    loss: CorrelatedRandom,
    duplicate: CorrelatedRandom,
    corrupt: CorrelatedRandom,
    reorder: CorrelatedRandom,
    jitter: CorrelatedRandom,
    since_reorder: u32,
    last_arrival_ns: u64,
    /// Number of packets sent on this link. ARP packets count only if a fault delayed them.
    packets: Arc<AtomicU64>,
}

impl LinkChannel {
    pub(super) fn new(link: Link, packets: Arc<AtomicU64>) -> Self {
        Self { link, packets, ..Self::default() }
    }

    /// Replaces the link's parameters. New packets do not queue behind those sent with the old
    /// parameters, so a delay ends when its fault ends.
    pub(super) fn set(&mut self, link: Link) {
        if link != self.link {
            self.link = link;
            self.last_arrival_ns = 0;
        }
    }

    /// Counts an ARP packet if a fault has raised the latency above `default_latency`.
    pub(super) fn count_arp(&self, default_latency: Duration) {
        if self.link.latency > default_latency {
            self.packets.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn transmit(
        &mut self,
        packet: &Packet,
        now_ns: u64,
        random: &mut SeededRandom,
    ) -> PacketOutcome {
        let (bytes, is_datagram) = match &packet.body {
            // Latency is the only fault that affects ARP.
            PacketBody::Arp(_) => {
                let at_ns = now_ns.saturating_add(ns(self.link.latency));
                return PacketOutcome::Arrives { at_ns };
            }
            PacketBody::Tcp(segment) => (segment.bytes(), false),
            PacketBody::Udp { data, .. } => (IP_HEADER + 8 + data.len() as u64, true),
            // The error quotes the IP and UDP headers of the datagram.
            PacketBody::PortUnreachable => (2 * (IP_HEADER + 8), true),
        };
        self.packets.fetch_add(1, Ordering::Relaxed);
        let mtu = self.link.mtu.max(MTU_MIN);
        if self.link.is_cut {
            return PacketOutcome::Lost;
        }
        if bytes > u64::from(mtu) && !is_datagram {
            return PacketOutcome::TooBig { mtu };
        }
        let is_duplicated = self.duplicate.fires(self.link.duplicate, random);
        let first_ns = self.transmit_copy(bytes, now_ns, random);
        let second_ns =
            if is_duplicated { self.transmit_copy(bytes, now_ns, random) } else { None };
        match (first_ns, second_ns) {
            (Some(at_ns), Some(again_ns)) => PacketOutcome::Duplicated { at_ns, again_ns },
            (Some(at_ns), None) | (None, Some(at_ns)) => PacketOutcome::Arrives { at_ns },
            (None, None) => PacketOutcome::Lost,
        }
    }

    /// Returns the arrival time of one copy of a packet, or `None` if it is lost. A fragmented
    /// datagram arrives with its last fragment and is lost if any fragment is.
    fn transmit_copy(&mut self, bytes: u64, now_ns: u64, random: &mut SeededRandom) -> Option<u64> {
        let mtu = u64::from(self.link.mtu.max(MTU_MIN));
        let mut rest = bytes;
        let mut passed_ns = Some(now_ns);
        while rest > 0 {
            let fragment = if rest <= mtu {
                rest
            } else {
                // Fragment offsets are in units of 8 bytes.
                IP_HEADER + (mtu - IP_HEADER) / 8 * 8
            };
            let fragment_ns = self.transmit_fragment(fragment, now_ns, random);
            passed_ns = passed_ns.zip(fragment_ns).map(|(one, other)| one.max(other));
            rest -= fragment;
            if rest > 0 {
                rest += IP_HEADER;
            }
        }
        let passed_ns = passed_ns?;
        Some(self.apply_delay(passed_ns, random))
    }

    fn transmit_fragment(
        &mut self,
        bytes: u64,
        now_ns: u64,
        random: &mut SeededRandom,
    ) -> Option<u64> {
        if self.is_lost(random) {
            return None;
        }
        let passed_ns = match self.link.rate {
            Some(rate) => self.bucket.pass(rate, bytes + FRAME_HEADER, now_ns)?,
            None => now_ns,
        };
        // A corrupt packet uses bandwidth, and is then dropped by the receiver's checksum test.
        let is_corrupt = self.corrupt.fires(self.link.corrupt, random);
        (!is_corrupt).then_some(passed_ns)
    }

    fn is_lost(&mut self, random: &mut SeededRandom) -> bool {
        let Some(model) = self.link.loss_in_bursts() else {
            return self.loss.fires(self.link.loss, random);
        };
        let change = if self.is_bad { model.to_good } else { model.to_bad };
        self.is_bad ^= random.chance(change);
        random.chance(if self.is_bad { model.loss_when_bad } else { model.loss_when_good })
    }

    fn apply_delay(&mut self, passed_ns: u64, random: &mut SeededRandom) -> u64 {
        let link = &self.link;
        let gap = link.reorder.gap.max(1);
        let is_candidate = self.since_reorder >= gap - 1;
        if is_candidate && self.reorder.fires(link.reorder.chance, random) {
            self.since_reorder = 0;
            return passed_ns.saturating_add(WIRE_NS.min(ns(link.latency)));
        }
        self.since_reorder = self.since_reorder.saturating_add(1);
        let mut at_ns = passed_ns.saturating_add(ns(link.latency));
        if !link.jitter.is_zero() {
            let draw = self.jitter.sample(link.jitter_correlation, random);
            let jitter_ns = quantile(link.distribution, draw) * ns(link.jitter) as f64;
            at_ns = at_ns.saturating_add_signed(jitter_ns as i64).max(passed_ns);
            if link.distribution != JitterDistribution::Above {
                return at_ns;
            }
        }
        self.last_arrival_ns = self.last_arrival_ns.max(at_ns);
        self.last_arrival_ns
    }
}
