//! Gives a guest's Unix socket a peer end that we hold, by connecting it to a listener in the
//! sandbox directory.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::Path;

use rustix::net::sockopt::{set_socket_send_buffer_size, set_socket_send_buffer_size_force};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, accept_with,
    bind, connect, listen, recv, send, socket_with,
};

/// Send buffer size in bytes, which the kernel doubles to Linux's maximum for TCP.
const BUFFER: usize = 2 << 20;

/// Flags for a send that neither blocks nor raises SIGPIPE.
pub(super) const NONBLOCKING: SendFlags = SendFlags::DONTWAIT.union(SendFlags::NOSIGNAL);

struct Endpoint {
    listener: OwnedFd,
    address: SocketAddrUnix,
}

/// The simulator's two Unix listeners, to which guest sockets are connected: one for streams, and a
/// `SOCK_SEQPACKET` one that preserves the boundaries and order of datagrams.
pub(super) struct SocketRendezvous([Endpoint; 2]);

impl SocketRendezvous {
    pub(super) fn new(directory: &Path) -> io::Result<Self> {
        let endpoint = |name, kind| -> io::Result<Endpoint> {
            let path = directory.join(name);
            let _ = std::fs::remove_file(&path); // left by a previous start
            let address = SocketAddrUnix::new(&path)?;
            let listener = socket_with(AddressFamily::UNIX, kind, SocketFlags::CLOEXEC, None)?;
            bind(&listener, &address)?;
            listen(&listener, 16)?;
            Ok(Endpoint { listener, address })
        };
        let streams = endpoint("streams", SocketType::STREAM)?;
        let datagrams = endpoint("datagrams", SocketType::SEQPACKET)?;
        Ok(Self([streams, datagrams]))
    }

    /// Returns the device number of the kernel's sockfs.
    pub(super) fn sockfs_device(&self) -> u64 {
        rustix::fs::fstat(&self.0[0].listener).map_or(0, |stat| stat.st_dev)
    }

    pub(super) fn connect_peer(
        &self,
        theirs: BorrowedFd<'_>,
        has_datagrams: bool,
    ) -> io::Result<OwnedFd> {
        let endpoint = &self.0[usize::from(has_datagrams)];
        connect(theirs, &endpoint.address)?;
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let ours = accept_with(&endpoint.listener, flags)?;
        set_send_buffer(theirs, BUFFER);
        set_send_buffer(ours.as_fd(), BUFFER);
        Ok(ours)
    }
}

/// Sets a socket's send buffer size. Without root, the kernel caps it.
pub(super) fn set_send_buffer(socket: BorrowedFd<'_>, bytes: usize) {
    let _ = set_socket_send_buffer_size_force(socket, bytes)
        .or_else(|_| set_socket_send_buffer_size(socket, bytes));
}

/// Fills a guest socket's send buffer, so that it polls as not writable.
pub(super) fn make_unwritable(theirs: BorrowedFd<'_>) {
    set_send_buffer(theirs, 1);
    while send(theirs, &[0; 4096], NONBLOCKING).is_ok() {}
}

pub(super) fn make_writable(ours: &OwnedFd, theirs: BorrowedFd<'_>) {
    set_send_buffer(theirs, BUFFER);
    let mut padding = [0_u8; 8192];
    while recv(ours, &mut padding, RecvFlags::DONTWAIT).is_ok_and(|(length, _)| length > 0) {}
}
