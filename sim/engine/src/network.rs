//! The links between hosts, which delay, drop, duplicate and reorder packets. Loss recovery is in
//! `kernel`.
//!
//! | module | contents |
//! |---|---|
//! | `channel` | the state of one direction of a link, which decides the outcome for each packet |
//! | `bucket` | a rate limiter with a bounded queue |
//! | `sampling` | correlated randomness and netem's distributions |

mod bucket;
mod channel;
mod sampling;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use rustc_hash::FxHashMap;
use squall_fault::Link;
use squall_fault::SeededRandom;
use squall_fault::link::{MTU, PacketProbability};
use squall_host::Mutex;

use crate::HostId;
use crate::kernel::packet::Packet;
use crate::time::{US, ns};
use channel::LinkChannel;

/// Latency of a packet from a host to itself.
const LOOPBACK_NS: u64 = 10 * US;

type Counters = FxHashMap<(HostId, HostId), Arc<AtomicU64>>;

/// Counts the packets on each link with a non-default configuration, to detect faults that affected
/// no traffic.
#[derive(Clone, Debug, Default)]
pub(crate) struct LinkTraffic(Arc<Mutex<Counters>>);

impl LinkTraffic {
    /// Returns the packet counter of a link. The count is retained even if the link's state is
    /// discarded.
    pub(crate) fn packets(&self, from: HostId, to: HostId) -> Arc<AtomicU64> {
        let mut links = self.0.lock();
        links.entry((from, to)).or_default().clone()
    }
}

pub(crate) struct NetworkLinks {
    /// The configuration of every link that has not been set individually.
    default_link: Link,
    /// True if the default link is stateless, so only individually configured links need per-link
    /// state.
    is_default_plain: bool,
    channels: FxHashMap<(HostId, HostId), LinkChannel>,
    traffic: LinkTraffic,
    random: SeededRandom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PacketOutcome {
    Arrives {
        at_ns: u64,
    },
    Duplicated {
        at_ns: u64,
        again_ns: u64,
    },
    Lost,
    /// A TCP segment exceeded the MTU. The sender is notified (ICMP "fragmentation needed").
    TooBig {
        mtu: u16,
    },
}

impl NetworkLinks {
    pub(crate) fn new(seed: u64, default_link: Link, traffic: LinkTraffic) -> Self {
        Self {
            default_link,
            is_default_plain: is_plain(&default_link),
            channels: FxHashMap::default(),
            traffic,
            random: SeededRandom::new(seed, "network"),
        }
    }

    /// Configures a link. Its loss state and queue are retained, so setting the same parameters
    /// again has no effect.
    pub(crate) fn set(&mut self, from: HostId, to: HostId, link: Link) {
        if link == self.default_link && self.is_default_plain {
            self.channels.remove(&(from, to));
        } else {
            self.channels
                .entry((from, to))
                .and_modify(|channel| channel.set(link))
                .or_insert_with(|| LinkChannel::new(link, self.traffic.packets(from, to)));
        }
    }

    /// Counts an ARP packet as traffic of its link if a fault delays it.
    pub(crate) fn count_arp(&self, from: HostId, to: HostId) {
        if let Some(channel) = self.channels.get(&(from, to)) {
            channel.count_arp(self.default_link.latency);
        }
    }

    pub(crate) fn transmit(
        &mut self,
        from: HostId,
        to: HostId,
        packet: &Packet,
        now_ns: u64,
    ) -> PacketOutcome {
        if from == to {
            return PacketOutcome::Arrives { at_ns: now_ns + LOOPBACK_NS };
        }
        let channel = if self.is_default_plain {
            self.channels.get_mut(&(from, to))
        } else {
            let new = || LinkChannel::new(self.default_link, self.traffic.packets(from, to));
            Some(self.channels.entry((from, to)).or_insert_with(new))
        };
        match channel {
            Some(channel) => channel.transmit(packet, now_ns, &mut self.random),
            None => PacketOutcome::Arrives { at_ns: now_ns + ns(self.default_link.latency) },
        }
    }
}

/// Returns true if the link only applies a constant delay.
fn is_plain(link: &Link) -> bool {
    // Destructure exhaustively, so that adding a field causes a compile error here.
    let Link {
        is_cut,
        latency: _,
        jitter,
        distribution: _,
        jitter_correlation: _,
        loss,
        burst_loss,
        duplicate,
        corrupt,
        reorder,
        rate,
        mtu,
    } = link;
    !is_cut
        && jitter.is_zero()
        && *loss == PacketProbability::NEVER
        && burst_loss.is_none()
        && [*duplicate, *corrupt, reorder.chance] == [PacketProbability::NEVER; 3]
        && rate.is_none()
        && *mtu >= MTU
}

#[cfg(test)]
mod tests;
