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
    fn lookup(&self, asked: SocketAddr, peer: SocketAddr) -> Option<SocketAddr> {
        let port = self.inward.get(&SocketPair(asked, peer))?;
        Some(SocketAddr::new(asked.ip(), *port))
    }

    /// Tracks a new connection and returns its redirected address. Also drops the entries of closed
    /// connections.
    fn track(&mut self, asked: SocketAddr, peer: SocketAddr, open: &ConnectionTable) -> SocketAddr {
        self.outward.retain(|here, _| open.contains_key(here));
        let outward = &self.outward;
        self.inward.retain(|SocketPair(asked, peer), port| {
            outward.contains_key(&SocketPair(SocketAddr::new(asked.ip(), *port), *peer))
        });
        let Some(port) = self.ports.get(&asked.port()) else {
            return asked;
        };
        let here = SocketAddr::new(asked.ip(), *port);
        self.inward.insert(SocketPair(asked, peer), *port);
        self.outward.insert(SocketPair(here, peer), asked.port());
        here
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

    /// Returns the local address for a segment whose original destination is `asked`.
    pub(super) fn redirected(
        &mut self,
        peer: SocketAddr,
        asked: SocketAddr,
        segment: &TcpSegment,
    ) -> SocketAddr {
        if self.redirects.ports.is_empty() && self.redirects.inward.is_empty() {
            return asked;
        }
        let is_first = segment.flags.syn && !segment.flags.ack;
        let known = self.redirects.lookup(asked, peer);
        if is_first && let Some(here) = known {
            self.evict_time_wait(SocketPair(here, peer));
        }
        let is_open = |here| self.connections.contains_key(&SocketPair(here, peer));
        match known {
            Some(here) if is_open(here) => here,
            _ if is_first && !is_open(asked) && !self.is_local(peer.ip()) => {
                self.redirects.track(asked, peer, &self.connections)
            }
            _ => asked,
        }
    }
}
