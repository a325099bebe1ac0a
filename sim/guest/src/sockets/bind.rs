//! Local and remote addresses of sockets.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;

use squall_host::net::BindOptions;

use super::{GuestSocket, GuestSockets, LOCALHOST_V6, SocketId, SocketState, errno, v4};

impl GuestSocket {
    /// Returns the address that `getsockname` reports.
    pub(crate) fn visible_local(&self) -> SocketAddrV4 {
        match self.peer {
            Some(peer) if self.is_ipv6_loopback(peer) => {
                SocketAddrV4::new(LOCALHOST_V6, self.local.port())
            }
            Some(_) => self.local,
            None => SocketAddrV4::new(self.bound_ip, self.local.port()),
        }
    }

    /// Returns true if `IPV6_V6ONLY` prevents the socket from using this address.
    fn excludes(&self, ip: Ipv4Addr) -> bool {
        self.options.is_ipv6_only() && !is_ipv6(ip)
    }

    pub(super) fn bind_options(&self, ip: Ipv4Addr) -> BindOptions {
        BindOptions {
            reuses_address: self.options.reuses_address(),
            reuses_port: self.options.shares_port(),
            is_ipv6: self.is_ipv6 && is_ipv6(ip),
        }
    }
}

/// Returns true if this address represents `::` or `::1` on an IPv6 socket, not an IPv4-mapped address.
pub(super) fn is_ipv6(ip: Ipv4Addr) -> bool {
    ip.is_unspecified() || ip == LOCALHOST_V6
}

impl GuestSockets {
    /// Binds a socket. The address is reserved immediately, before `listen`.
    pub(crate) fn bind(
        &mut self,
        id: SocketId,
        theirs: &OwnedFd,
        requested: SocketAddrV4,
    ) -> Result<(), i32> {
        self.check_ipv6_enabled(id, requested)?;
        let socket = self.get_or_ebadf(id)?;
        let mut address = requested;
        if socket.excludes(*address.ip()) {
            return Err(libc::EINVAL);
        }
        if socket.options.is_ipv6_only() {
            address.set_ip(LOCALHOST_V6); // `::1` is the only IPv6 address
        }
        if socket.local.port() != 0 {
            let ip = *address.ip();
            let is_local = ip.is_unspecified() || ip.is_loopback() || ip == self.host_address;
            return Err(if is_local { libc::EINVAL } else { libc::EADDRNOTAVAIL });
        }
        // Pair it now, so that we notice when it is closed.
        self.pair(id, theirs).map_err(|error| errno(&error))?;
        self.retry_if_addr_in_use(|sockets| sockets.take_address(id, address))?;
        self.get_or_ebadf(id)?.bound_ip = *requested.ip();
        Ok(())
    }

    /// Applies new options to a TCP socket that is bound but not yet listening.
    pub(crate) fn update_binding(&mut self, id: SocketId) {
        if let Some(socket) = self.all.get_mut(&id)
            && let SocketState::New(bound) = &mut socket.state
            && bound.take().is_some()
        {
            let address = socket.local;
            let _ = self.take_address(id, address); // `listen` reports a conflict
        }
    }

    /// Checks that a socket may send to `to`.
    pub(super) fn check_destination(&self, id: SocketId, to: SocketAddrV4) -> Result<(), i32> {
        self.check_ipv6_enabled(id, to)?;
        let socket = self.all.get(&id).ok_or(libc::EBADF)?;
        if socket.excludes(*to.ip()) {
            return Err(libc::ENETUNREACH);
        }
        if to.ip().is_broadcast() && !socket.options.is_set((libc::SOL_SOCKET, libc::SO_BROADCAST))
        {
            return Err(if socket.is_udp() { libc::EACCES } else { libc::ENETUNREACH });
        }
        Ok(())
    }

    /// Runs `take`. On EADDRINUSE, processes pending closes and tries once more.
    pub(super) fn retry_if_addr_in_use<T>(
        &mut self,
        take: impl Fn(&mut Self) -> Result<T, i32>,
    ) -> Result<T, i32> {
        match take(self) {
            Err(libc::EADDRINUSE) => {
                self.process_closes();
                take(self)
            }
            taken => taken,
        }
    }

    pub(super) fn take_address(&mut self, id: SocketId, address: SocketAddrV4) -> Result<(), i32> {
        let net = self.net.clone();
        let socket = self.get_or_ebadf(id)?;
        let options = socket.bind_options(*address.ip());
        socket.local = match &mut socket.state {
            SocketState::New(bound) => {
                let socket = net.bind(address.into(), options, 0).map_err(|error| errno(&error))?;
                bound.insert(socket).local_addr().map_or(address, v4)
            }
            SocketState::Udp(udp) => {
                let bound = net.udp_with_options(address.into(), options);
                let bound = udp.socket.insert(bound.map_err(|error| errno(&error))?);
                bound.local_addr().map_or(address, v4)
            }
            _ => return Err(libc::EINVAL),
        };
        self.ready.mark_ready(id); // schedule a poll
        Ok(())
    }
}
