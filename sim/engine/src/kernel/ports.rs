//! Local addresses, port allocation and route lookup.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use squall_host::net::{BindOptions, LOCALHOST_V6};

use super::{Kernel, KernelSocket, ListeningSocket, SocketId, SocketPair};
use crate::errno;

/// The default `ip_local_port_range`.
pub(crate) const EPHEMERAL: std::ops::RangeInclusive<u16> = 32_768..=60_999;

impl Kernel {
    /// Translates `target` through the routes. A route without destinations fails with
    /// `ECONNREFUSED`, like kube-proxy's REJECT rule.
    pub(super) fn route(&mut self, mut target: SocketAddr) -> io::Result<SocketAddr> {
        // Linux treats the unspecified address as localhost.
        if target.ip() == Ipv4Addr::UNSPECIFIED {
            target.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        self.io.unrouted.extend(self.former_routes.get(&target).into_iter().flatten());
        let mut routes = self.routes.iter();
        match routes.find(|(from, _)| *from == target) {
            None => Ok(target),
            Some((_, to)) => match to.as_slice() {
                [] => Err(errno(libc::ECONNREFUSED)),
                [one] => Ok(*one),
                several => Ok(several[self.route_random.below(several.len() as u64) as usize]),
            },
        }
    }

    pub(super) fn is_local(&self, address: IpAddr) -> bool {
        address.is_loopback() || self.addresses.contains(&address)
    }

    pub(super) fn source_for(&self, target: SocketAddr) -> io::Result<IpAddr> {
        if self.is_local(target.ip()) {
            return Ok(target.ip());
        }
        let mut addresses = self.addresses.iter();
        let source = addresses.find(|address| address.is_ipv4() == target.is_ipv4());
        source.copied().ok_or_else(|| errno(libc::ENETUNREACH))
    }

    /// Returns true if a new socket would receive the traffic of a bound socket with the same port.
    pub(super) fn overlaps(
        &self,
        (new, new_options): (IpAddr, BindOptions),
        (bound, bound_options): (IpAddr, BindOptions),
    ) -> bool {
        let any = IpAddr::from(Ipv4Addr::UNSPECIFIED);
        let is_host_address = bound == Ipv4Addr::LOCALHOST || self.addresses.contains(&bound);
        let is_ipv6_only = new_options.is_ipv6 && new != any;
        bound == new
            || (new_options.is_ipv6 && bound_options.is_ipv6)
            || (bound == any && !is_ipv6_only)
            || (new == any && is_host_address)
    }

    /// Returns the TCP sockets that are bound to a port, oldest first.
    pub(super) fn bound_sockets(&self, port: u16) -> impl Iterator<Item = &ListeningSocket> {
        let ids = self.listeners.range((port, 0)..=(port, u64::MAX));
        ids.filter_map(|(_, id)| match self.sockets.get(id.slot) {
            Some(KernelSocket::Listener(socket)) => Some(socket),
            _ => None,
        })
    }

    /// Returns the listener for a connection. As in `inet_lookup_listener`, a specific address takes
    /// precedence, then the connection's family. The source selects among an `SO_REUSEPORT` group.
    pub(super) fn find_listener(&self, source_port: u16, target: SocketAddr) -> Option<SocketId> {
        let ip = target.ip();
        let matching =
            || self.bound_sockets(target.port()).filter(|it| it.backlog > 0 && it.matches(ip));
        let rank = |it: &ListeningSocket| {
            (it.local.ip() == ip, it.options.is_ipv6 == (ip == LOCALHOST_V6))
        };
        let best = matching().map(rank).max()?;
        let group = || matching().filter(|socket| rank(socket) == best);
        Some(group().nth(usize::from(source_port) % group().count())?.id)
    }

    /// Returns the address to bind for `local`. Port 0 selects a port that is not taken.
    pub(super) fn bind(
        &self,
        local: SocketAddr,
        is_taken: impl Fn(u16) -> bool,
    ) -> io::Result<SocketAddr> {
        if !local.ip().is_unspecified() && !self.is_local(local.ip()) {
            return Err(errno(libc::EADDRNOTAVAIL));
        }
        // Bound ports differ from one bind to the next, as on Linux.
        let span = u64::from(EPHEMERAL.end() - EPHEMERAL.start());
        let first = EPHEMERAL.start() + (self.next_serial.wrapping_mul(7_919) % span) as u16;
        let port = match local.port() {
            0 => ports_from(first).find(|port| !is_taken(*port)),
            port => Some(port).filter(|port| !is_taken(*port)),
        };
        let port = port.ok_or_else(|| errno(libc::EADDRINUSE))?;
        Ok(SocketAddr::new(local.ip(), port))
    }

    pub(super) fn free_port(
        &mut self,
        source: IpAddr,
        remote: SocketAddr,
    ) -> io::Result<SocketAddr> {
        let is_free = |port: &u16| {
            let local = SocketAddr::new(source, *port);
            let is_reserved =
                self.bound_sockets(*port).any(|it| it.backlog == 0 && it.matches(source));
            !is_reserved && !self.connections.contains_key(&SocketPair(local, remote))
        };
        let port = ports_from(self.next_port).find(is_free);
        let port = port.ok_or_else(|| errno(libc::EADDRNOTAVAIL))?;
        self.next_port = if port == *EPHEMERAL.end() { *EPHEMERAL.start() } else { port + 1 };
        Ok(SocketAddr::new(source, port))
    }
}

impl ListeningSocket {
    fn matches(&self, ip: IpAddr) -> bool {
        self.local.ip() == ip || self.local.ip() == Ipv4Addr::UNSPECIFIED
    }
}

/// Returns all ephemeral ports, starting at `start` and wrapping around.
fn ports_from(start: u16) -> impl Iterator<Item = u16> {
    (start..=*EPHEMERAL.end()).chain(*EPHEMERAL.start()..start)
}
