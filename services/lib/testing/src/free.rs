//! Reserves loopback ports for tests.

use std::net::{Ipv4Addr, SocketAddr};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::TcpSocket;

/// Reserves a loopback TCP address until this process exits.
///
/// Connections to the address are refused until a server listens on it, and again after the server
/// stops. The server, in this or another process, must set `SO_REUSEADDR`, as `Host`, tokio and the
/// standard library do.
///
/// The reservation is a socket that is bound but does not listen. Linux does not assign its port to
/// any process that binds port 0 or connects, but allows an explicit bind with `SO_REUSEADDR`.
pub fn free_address() -> SocketAddr {
    // Each reservation holds a file descriptor, and the soft limit is often only 1,024.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    Box::leak(Box::new(socket)).local_addr().unwrap()
}

/// Returns the port of a [`free_address`].
pub fn free_port() -> u16 {
    free_address().port()
}
