//! Delivers traffic to `::1`, the only IPv6 address of a guest.
//!
//! The simulated host delivers it to any socket on the wildcard address, because emulators have no
//! address family. The sender therefore excludes the IPv4 sockets of its own guest.

use std::net::{Ipv4Addr, SocketAddrV4};

use squall_host::net::ListedSocket;

use super::bind::is_ipv6;
use super::{GuestSocket, GuestSockets, LOCALHOST_V6, SocketId, SocketState};

impl GuestSocket {
    /// Returns true if this is an IPv6 socket and the address represents `::1`.
    pub(super) fn is_ipv6_loopback(&self, address: SocketAddrV4) -> bool {
        self.is_ipv6 && *address.ip() == LOCALHOST_V6
    }
}

impl GuestSockets {
    /// Fails if the address is `::1` and IPv6 is disabled.
    pub(super) fn check_ipv6_enabled(
        &self,
        id: SocketId,
        address: SocketAddrV4,
    ) -> Result<(), i32> {
        let is_ipv6 = self.all.get(&id).is_some_and(|socket| socket.is_ipv6_loopback(address));
        if is_ipv6 && !self.has_ipv6 { Err(libc::EADDRNOTAVAIL) } else { Ok(()) }
    }

    /// Returns the address on the simulated host for a TCP connection to `peer`, or `None` if the
    /// connection is refused.
    pub(super) fn connection_target(
        &self,
        id: SocketId,
        peer: SocketAddrV4,
    ) -> Option<SocketAddrV4> {
        if !self.all.get(&id)?.is_ipv6_loopback(peer) {
            return Some(peer);
        }
        let listens = |it: &ListedSocket| it.remote.is_none() && it.local == peer.into();
        let is_listener = |it: &GuestSocket| matches!(it.state, SocketState::Listening { .. });
        match self.receives_ipv6(peer.port(), is_listener) {
            Some(true) => Some(peer),
            _ if self.net.tcp_sockets().iter().any(listens) => Some(peer),
            Some(false) => None,
            // Emulators, Rust services and published ports have only IPv4, whereas the programs
            // that they represent may have both families.
            None => Some(SocketAddrV4::new(Ipv4Addr::LOCALHOST, peer.port())),
        }
    }

    /// Returns true if a datagram is for `::1`, and this guest has only IPv4 sockets on its port.
    pub(super) fn refuses_datagram(&self, id: SocketId, to: SocketAddrV4) -> bool {
        self.all.get(&id).is_some_and(|socket| socket.is_ipv6_loopback(to))
            && self.receives_ipv6(to.port(), GuestSocket::is_udp) == Some(false)
    }

    /// Returns whether any of the matching sockets on a port receives IPv6 traffic, or `None` if
    /// there are no such sockets.
    fn receives_ipv6(&self, port: u16, matches: fn(&GuestSocket) -> bool) -> Option<bool> {
        let sockets = self.all.values().filter(|it| it.local.port() == port && matches(it));
        sockets.map(|it| it.is_ipv6 && is_ipv6(it.bound_ip)).max()
    }
}
