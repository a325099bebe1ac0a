//! Redirects incoming connections to another port on the same host, like the iptables REDIRECT
//! target.
//!
//! Packets are translated in both directions: the peer sees the port that it connected to, and the
//! accepting process sees the port that it listens on (as `getsockname` does on Linux, where
//! `SO_ORIGINAL_DST` returns the original). As with connection tracking, existing connections are
//! not affected. Neither are connections from the host to itself, which do not traverse PREROUTING.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use rustc_hash::FxHashMap;

use super::packet::{Packet, PacketBody, TcpSegment};
use super::{ConnectionTable, Kernel, SocketPair};

#[derive(Debug, Default)]
pub(super) struct PortRedirects {
    ports: BTreeMap<u16, u16>,
    /// Maps (original destination, peer) to the redirected port.
    inward: FxHashMap<SocketPair, u16>,
    /// Maps (redirected address, peer) to the original port.
    outward: FxHashMap<SocketPair, u16>,
}

impl PortRedirects {
    /// Returns the redirected address of a tracked connection.
    fn lookup(&self, original: SocketAddr, peer: SocketAddr) -> Option<SocketAddr> {
        let port = self.inward.get(&SocketPair(original, peer))?;
        Some(SocketAddr::new(original.ip(), *port))
    }

    /// Tracks a new connection and returns its redirected address. Also drops the entries of closed
    /// connections.
    fn track(
        &mut self,
        original: SocketAddr,
        peer: SocketAddr,
        open: &ConnectionTable,
    ) -> SocketAddr {
        self.outward.retain(|redirected, _| open.contains_key(redirected));
        let outward = &self.outward;
        self.inward.retain(|SocketPair(original, peer), port| {
            outward.contains_key(&SocketPair(SocketAddr::new(original.ip(), *port), *peer))
        });
        let Some(port) = self.ports.get(&original.port()) else {
            return original;
        };
        let redirected = SocketAddr::new(original.ip(), *port);
        self.inward.insert(SocketPair(original, peer), *port);
        self.outward.insert(SocketPair(redirected, peer), original.port());
        redirected
    }

    /// Rewrites the source port of outgoing packets to the port that the peer connected to.
    pub(super) fn translate(&self, packets: &mut [Packet]) {
        if self.outward.is_empty() {
            return;
        }
        for packet in packets {
            if matches!(packet.body, PacketBody::Tcp(_))
                && let Some(port) = self.outward.get(&SocketPair(packet.source, packet.target))
            {
                packet.source.set_port(*port);
            }
        }
    }
}

impl Kernel {
    /// Redirects other hosts' connections from `port` to the port `to`. `None` removes the
    /// redirect.
    pub(crate) fn set_redirect(&mut self, port: u16, to: Option<u16>) {
        match to {
            Some(to) => drop(self.redirects.ports.insert(port, to)),
            None => drop(self.redirects.ports.remove(&port)),
        }
    }

    /// Returns the local address for a segment whose original destination is `original`.
    pub(super) fn redirected(
        &mut self,
        peer: SocketAddr,
        original: SocketAddr,
        segment: &TcpSegment,
    ) -> SocketAddr {
        if self.redirects.ports.is_empty() && self.redirects.inward.is_empty() {
            return original;
        }
        let is_syn = segment.flags.syn && !segment.flags.ack;
        let tracked = self.redirects.lookup(original, peer);
        if is_syn && let Some(redirected) = tracked {
            self.evict_time_wait(SocketPair(redirected, peer));
        }
        let is_open = |redirected| self.connections.contains_key(&SocketPair(redirected, peer));
        match tracked {
            Some(redirected) if is_open(redirected) => redirected,
            _ if is_syn && !is_open(original) && !self.is_local(peer.ip()) => {
                self.redirects.track(original, peer, &self.connections)
            }
            _ => original,
        }
    }
}
