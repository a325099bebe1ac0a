//! TCP listeners. Several can share an address if all set `SO_REUSEPORT`: one of them owns the
//! host's listener, and connections are distributed among them.

use std::collections::VecDeque;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::{AsFd, OwnedFd};
use std::task::{Context, Poll};

use rustix::net::send;
use squall_host::net::{ListenError, TcpListener, TcpStream};

use super::{
    GuestSocket, GuestSockets, LOCALHOST_V6, OptionValues, SocketId, SocketState, errno,
    rendezvous, v4,
};

/// Maximum connections in a guest listener's accept queue. Further ones stay in the simulated
/// host's backlog, which may overflow.
const ACCEPT_QUEUE_MAX: usize = 8;

/// Binds an address by calling `listen`. Returns the listener and the address to report to the
/// guest.
pub(super) fn bind_listener(
    address: SocketAddrV4,
    listen: impl Fn(SocketAddr) -> Result<TcpListener, ListenError>,
) -> Result<(TcpListener, SocketAddrV4), i32> {
    let listen = |address: SocketAddrV4| {
        let listener = listen(address.into());
        listener.map_err(|error| errno(&error.source))
    };
    match listen(address) {
        // On Linux the port would be free for IPv6. Here the IPv4 listener accepts for both.
        Err(libc::EADDRINUSE) if *address.ip() == LOCALHOST_V6 => {
            Ok((listen(SocketAddrV4::new(LOCALHOST_V6, 0))?, address))
        }
        Err(errno) => Err(errno),
        Ok(listener) => {
            let local = listener.local_addr().map_or(address, v4);
            Ok((listener, local))
        }
    }
}

impl GuestSocket {
    /// Returns true if this TCP socket may bind the address of `other`: through `SO_REUSEPORT`, or
    /// through `SO_REUSEADDR` until that listens.
    pub(super) fn may_share_with(&self, other: &Self) -> bool {
        let both = |wants: fn(&OptionValues) -> bool| wants(&self.options) && wants(&other.options);
        let is_free = matches!(other.state, SocketState::New(_));
        both(OptionValues::shares_port) || is_free && both(OptionValues::reuses_address)
    }
}

impl GuestSockets {
    pub(crate) fn listen(
        &mut self,
        id: SocketId,
        theirs: &OwnedFd,
        backlog: u32,
    ) -> Result<(), i32> {
        let socket = self.get_or_ebadf(id)?;
        match &socket.state {
            SocketState::Listening { .. } => return Ok(()), // a new backlog is ignored
            SocketState::New(_) => {}
            SocketState::Udp(_) | SocketState::Route(_) => return Err(libc::EOPNOTSUPP),
            _ => return Err(libc::EINVAL),
        }
        let (address, net) = (socket.local, self.net.clone());
        // Of the sockets bound to this address, the first to listen gets it.
        for other in self.all.values_mut().filter(|socket| socket.local == address) {
            if let SocketState::New(bound) = &mut other.state {
                drop(bound.take());
            }
        }
        let listen = |address| net.listen_with_backlog(address, backlog.max(1));
        let (listener, local) = match self.retry_if_addr_in_use(|_| bind_listener(address, listen))
        {
            Ok((listener, local)) => (Some(listener), local),
            Err(libc::EADDRINUSE) if self.may_share(id, address) => (None, address),
            Err(errno) => return Err(errno),
        };
        let socket = self.get_or_ebadf(id)?;
        socket.local = local;
        socket.state = SocketState::Listening { listener, backlog: VecDeque::new() };
        self.pair(id, theirs).map_err(|error| errno(&error))?;
        rendezvous::make_unwritable(theirs.as_fd()); // a listener is never writable
        self.ready.mark_ready(id);
        Ok(())
    }

    /// Returns true if other sockets are bound to this address and may share it.
    pub(super) fn may_share(&self, id: SocketId, address: SocketAddrV4) -> bool {
        let bound = self.all.iter().filter(|(other, socket)| {
            let is_bound =
                matches!(socket.state, SocketState::New(_) | SocketState::Listening { .. });
            is_bound && socket.local == address && **other != id
        });
        let mut others = bound.map(|(_, other)| other).peekable();
        let socket = self.all.get(&id).filter(|socket| !socket.is_udp());
        let Some(socket) = socket.filter(|_| others.peek().is_some()) else {
            return false;
        };
        others.all(|other| socket.may_share_with(other))
    }

    /// Returns the listeners in this listener's `SO_REUSEPORT` group, including itself.
    fn reuseport_group(&self, id: SocketId) -> Vec<SocketId> {
        match self.all.get(&id).filter(|socket| socket.options.shares_port()) {
            Some(socket) => self.listeners_on(socket.local),
            None => vec![id],
        }
    }

    fn listeners_on(&self, address: SocketAddrV4) -> Vec<SocketId> {
        let listeners = self.all.iter().filter(|(_, socket)| {
            matches!(socket.state, SocketState::Listening { .. }) && socket.local == address
        });
        listeners.map(|(id, _)| *id).collect()
    }

    /// Moves incoming connections to the accept queues and makes those listeners readable.
    pub(super) fn queue_connections(&mut self, id: SocketId) {
        let members = self.reuseport_group(id);
        while let Some(socket) = self.all.get_mut(&id)
            && let SocketState::Listening { listener: Some(listener), backlog } = &mut socket.state
            && backlog.len() < ACCEPT_QUEUE_MAX
            && let Poll::Ready(Ok((stream, peer))) =
                listener.poll_accept(&mut Context::from_waker(&socket.waker))
        {
            // See [`bind_listener`].
            let local = stream.local_addr().map(v4).ok().filter(|it| *it.ip() == LOCALHOST_V6);
            let ipv6 = local.map(|local| self.listeners_on(local)).filter(|ids| !ids.is_empty());
            let group = ipv6.as_ref().unwrap_or(&members);
            let chosen = group[usize::from(peer.port()) % group.len()];
            if let Some(GuestSocket {
                state: SocketState::Listening { backlog, .. },
                ours: Some(ours),
                ..
            }) = self.all.get_mut(&chosen)
            {
                backlog.push_back(stream);
                self.emulated_reads.insert(chosen);
                let _ = send(ours, b"!", rendezvous::NONBLOCKING);
            }
        }
    }

    /// Closes a listener: resets its unaccepted connections, and passes the simulated host's
    /// listener to another socket in its `SO_REUSEPORT` group.
    pub(super) fn close_listener(&mut self, id: SocketId) {
        let successor = self.reuseport_group(id).into_iter().find(|other| *other != id);
        let Some(SocketState::Listening { listener, backlog, .. }) =
            self.all.get_mut(&id).map(|socket| &mut socket.state)
        else {
            return;
        };
        backlog.drain(..).for_each(TcpStream::reset);
        if let Some(left) = listener.take()
            && let Some(successor) = successor
            && let Some(SocketState::Listening { listener, .. }) =
                self.all.get_mut(&successor).map(|successor| &mut successor.state)
        {
            *listener = Some(left);
            self.ready.mark_ready(successor);
        }
    }
}
