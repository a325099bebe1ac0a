//! An in-memory network of zero-latency pipes, with ports that can be blackholed.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use squall_host::net::{DriverListener, Net, NetDriver, TcpListener, TcpStream, UdpSocket};
use tokio::io::duplex;
use tokio::sync::mpsc;

const PIPE_BYTES: usize = 256 * 1_024;
const HERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

type Backlog = mpsc::Sender<(TcpStream, SocketAddr)>;

/// An in-memory network. Clones share the same state.
#[derive(Clone, Default)]
pub(crate) struct MemoryNetwork(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    listeners: BTreeMap<u16, Backlog>,
    /// Ports on which connection attempts hang.
    silent: Vec<u16>,
}

impl MemoryNetwork {
    pub(crate) fn net(&self) -> Net {
        Net::new(self.clone())
    }

    /// Makes later connection attempts to `port` hang.
    pub(crate) fn blackhole(&self, port: u16) {
        self.0.lock().unwrap().silent.push(port);
    }
}

impl NetDriver for MemoryNetwork {
    fn listen(&self, address: SocketAddr, backlog: u32) -> io::Result<TcpListener> {
        let (sender, connections) = mpsc::channel(backlog as usize);
        let mut state = self.0.lock().unwrap();
        let before = state.listeners.insert(address.port(), sender);
        assert!(before.is_none(), "{address} is taken");
        Ok(TcpListener::from_driver(Listener { connections, address }))
    }

    fn connect(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<TcpStream>> {
        let state = self.0.lock().unwrap();
        if state.silent.contains(&address.port()) {
            return Box::pin(std::future::pending());
        }
        let (ours, theirs) = duplex(PIPE_BYTES);
        let client = SocketAddr::from(([127, 0, 0, 1], 40_000));
        let accepted = (TcpStream::from_io(theirs, HERE, HERE), client);
        let made = state.listeners.get(&address.port());
        let made = made.is_some_and(|backlog| backlog.try_send(accepted).is_ok());
        Box::pin(async move {
            if made {
                Ok(TcpStream::from_io(ours, HERE, HERE))
            } else {
                Err(io::ErrorKind::ConnectionRefused.into())
            }
        })
    }

    fn udp(&self, _: SocketAddr) -> io::Result<UdpSocket> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn resolve(&self, name: &str) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> {
        let found = match name {
            "kvstore" => Ok(vec![IpAddr::from([127, 0, 0, 1])]),
            _ => Err(io::Error::other(format!("lookup {name}: no such host"))),
        };
        // DNS lookups take 1 ms. Otherwise an endless retry loop would prevent paused time from
        // advancing.
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            found
        })
    }

    fn nameservers(&self) -> Vec<SocketAddr> {
        Vec::new()
    }
}

struct Listener {
    connections: mpsc::Receiver<(TcpStream, SocketAddr)>,
    address: SocketAddr,
}

impl DriverListener for Listener {
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        let next = self.connections.poll_recv(cx);
        next.map(|next| next.ok_or_else(|| io::Error::other("the network is gone")))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}
