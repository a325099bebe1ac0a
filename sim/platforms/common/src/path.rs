//! Applies link faults to a client's byte streams. This is needed when the client connects through
//! a proxy such as `kubectl port-forward`, so that its packets never reach the system.
//!
//! A lost or corrupt packet appears as TCP's retransmission delay. Duplication and reordering have
//! no effect, because TCP hides them.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::join;
use squall_fault::link::JitterDistribution;
use squall_fault::{Link, SeededRandom};
use squall_host::net::TcpStream;
use tokio::io::{
    AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, ReadBuf, duplex, split,
};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// The current faults between a client and a server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PathState {
    pub to_server: Link,
    pub to_client: Link,
    /// The number of times that all connections have been reset.
    pub resets: u64,
}

/// The network path of a client connection.
#[derive(Clone)]
pub struct ClientPath {
    /// Returns the path's current state.
    pub state: Arc<dyn Fn() -> PathState + Send + Sync>,
    /// Notified when the state may have changed.
    pub changed: watch::Receiver<()>,
    pub random: SeededRandom,
}

type Direction = fn(PathState) -> Link;
const TO_SERVER: Direction = |state| state.to_server;
const TO_CLIENT: Direction = |state| state.to_client;

/// TCP's initial retransmission timeout for a handshake (RFC 6298, 2). `INITIAL_RTO` is Linux's
/// value for other segments.
const HANDSHAKE_RTO: Duration = Duration::from_secs(1);
const INITIAL_RTO: Duration = Duration::from_millis(200);
const RTO_MAX: Duration = Duration::from_secs(120);

/// Maximum number of data chunks in flight, each of at most `CHUNK_BYTES`.
const CHUNKS_MAX: usize = 64;
const CHUNK_BYTES: usize = 16 * 1024;

impl ClientPath {
    /// Waits for the duration of a TCP handshake. The caller applies its own timeout.
    pub(crate) async fn wait_for_handshake(&mut self) {
        for direction in [TO_SERVER, TO_CLIENT] {
            let link = self.wait_until_open(direction).await;
            sleep(delay(&link, HANDSHAKE_RTO, &mut self.random)).await;
        }
    }

    /// Wraps `stream` so that its bytes pass through this path.
    ///
    /// # Errors
    /// Fails if the stream is no longer connected.
    pub(crate) fn wrap_stream(mut self, mut stream: TcpStream) -> io::Result<TcpStream> {
        let (near, far) = duplex(CHUNK_BYTES);
        let is_reset = Arc::new(AtomicBool::new(false));
        let wrapped = PathStream { near, is_reset: is_reset.clone() };
        // Scenario clients have their own timeouts, so they need no socket options.
        let wrapped = TcpStream::from_io(wrapped, stream.local_addr()?, stream.peer_addr()?);
        let back = Self { random: self.random.branch(), ..self.clone() };
        let mut watched = self.clone();
        let initial_resets = (self.state)().resets;
        tokio::spawn(async move {
            let reset = async {
                while (watched.state)().resets == initial_resets {
                    watched.wait_for_change().await;
                }
                is_reset.store(true, Ordering::Release);
            };
            let (from_client, to_client) = split(far);
            let (from_server, to_server) = split(&mut stream);
            tokio::select! {
                _ = join(self.forward(TO_SERVER, from_client, to_server), back.forward(TO_CLIENT, from_server, to_client)) => return,
                () = reset => {}
            }
            stream.reset();
        });
        Ok(wrapped)
    }

    /// Waits until the link in `direction` is not cut, and returns it.
    async fn wait_until_open(&mut self, direction: Direction) -> Link {
        loop {
            let link = direction((self.state)());
            if !link.is_cut {
                return link;
            }
            self.wait_for_change().await;
        }
    }

    async fn wait_for_change(&mut self) {
        if self.changed.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Forwards bytes in one direction until either end closes.
    async fn forward(
        mut self,
        direction: Direction,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) {
        let (send, mut sent) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
        let mut gate = self.clone();
        let read = async move {
            let mut idle_at = Instant::now();
            let mut chunk = vec![0; CHUNK_BYTES];
            while let Ok(count @ 1..) = from.read(&mut chunk).await {
                let link = direction((self.state)());
                idle_at = idle_at.max(Instant::now());
                if let Some(rate) = link.rate {
                    let transmission_s = count as f64 / rate.bytes_per_second.max(1) as f64;
                    idle_at += Duration::from_secs_f64(transmission_s);
                }
                let due = idle_at + delay(&link, INITIAL_RTO, &mut self.random);
                if send.send((due, chunk[..count].to_vec())).await.is_err() {
                    break;
                }
            }
        };
        let write = async move {
            while let Some((due, chunk)) = sent.recv().await {
                sleep_until(due).await;
                gate.wait_until_open(direction).await;
                if to.write_all(&chunk).await.is_err() {
                    return;
                }
            }
            gate.wait_until_open(direction).await;
            // The peer may already have closed.
            let _ = to.shutdown().await;
        };
        join(read, write).await;
    }
}

/// Returns a random delay for a link, including retransmissions whose first timeout is
/// `initial_rto`.
fn delay(link: &Link, initial_rto: Duration, random: &mut SeededRandom) -> Duration {
    let jitter = match link.distribution {
        JitterDistribution::Above => random.unit(),
        _ => 2.0 * random.unit() - 1.0,
    };
    let delay_s = link.latency.as_secs_f64() + jitter * link.jitter.as_secs_f64();
    let mut total = Duration::from_secs_f64(delay_s.max(0.0));
    let loss = link.loss_in_bursts().map_or(link.loss.probability, |bursts| bursts.mean_loss());
    let mut wait = initial_rto;
    while wait < RTO_MAX && (random.chance(loss) || random.chance(link.corrupt.probability)) {
        total += wait;
        wait *= 2;
    }
    total
}

/// The client's end of a wrapped connection.
struct PathStream {
    near: DuplexStream,
    is_reset: Arc<AtomicBool>,
}

impl PathStream {
    fn check(&self) -> io::Result<()> {
        let is_reset = self.is_reset.load(Ordering::Acquire);
        if is_reset { Err(io::ErrorKind::ConnectionReset.into()) } else { Ok(()) }
    }
}

impl AsyncRead for PathStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.near).poll_read(cx, buf);
        // Deliver buffered data before the reset.
        if read.is_ready() && buf.filled().is_empty() { Poll::Ready(self.check()) } else { read }
    }
}

impl AsyncWrite for PathStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.near).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.near).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.near).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use squall_fault::link::{GilbertElliott, PacketProbability};
    use squall_host::Mutex;
    use tokio::net::{TcpListener, TcpStream as Socket};

    use super::*;
    use crate::healthy_link;

    /// Returns a mutable path and both ends of a connection over it.
    async fn connected() -> (Arc<Mutex<PathState>>, watch::Sender<()>, TcpStream, Socket) {
        let state = Arc::new(Mutex::new(PathState {
            to_server: healthy_link(),
            to_client: healthy_link(),
            resets: 0,
        }));
        let (change, changed) = watch::channel(());
        let now = state.clone();
        let path = ClientPath {
            state: Arc::new(move || *now.lock()),
            changed,
            random: SeededRandom::new(1, "path"),
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = Socket::connect(listener.local_addr().unwrap()).await.unwrap();
        let (server, _) = listener.accept().await.unwrap();
        (state, change, path.wrap_stream(client.into()).unwrap(), server)
    }

    #[tokio::test]
    async fn partition_delays_data_until_healed() {
        let (state, change, mut client, mut server) = connected().await;
        let mut got = [0; 2];
        client.write_all(b"ab").await.unwrap();
        server.read_exact(&mut got).await.unwrap();
        state.lock().to_client.is_cut = true;
        server.write_all(b"cd").await.unwrap();
        let waited = tokio::time::timeout(Duration::from_millis(50), client.read(&mut got)).await;
        assert!(waited.is_err());
        state.lock().to_client.is_cut = false;
        change.send(()).unwrap();
        client.read_exact(&mut got).await.unwrap();
        assert_eq!(&got, b"cd");
    }

    #[tokio::test]
    async fn reset_reaches_both_ends_and_close_reads_as_eof() {
        let (state, change, mut client, mut server) = connected().await;
        state.lock().resets = 1;
        change.send(()).unwrap();
        let mut got = [0; 2];
        let reset = Err(io::ErrorKind::ConnectionReset);
        assert_eq!(client.read(&mut got).await.map_err(|error| error.kind()), reset);
        assert_eq!(server.read(&mut got).await.map_err(|error| error.kind()), reset);

        let (_state, _change, mut client, server) = connected().await;
        drop(server);
        assert_eq!(client.read(&mut got).await.unwrap(), 0);
    }

    #[test]
    fn loss_adds_tcp_retransmission_delays() {
        let mut random = SeededRandom::new(1, "delay");
        let mut sample = |link| delay(&link, INITIAL_RTO, &mut random);
        let slow = Link { latency: Duration::from_millis(30), ..healthy_link() };
        assert_eq!(sample(slow), Duration::from_millis(30));
        let lossy = Link { loss: PacketProbability::independent(0.5), ..healthy_link() };
        let bursts =
            GilbertElliott { to_bad: 0.1, to_good: 0.1, loss_when_bad: 1.0, loss_when_good: 0.0 };
        for link in [lossy, Link { burst_loss: Some(bursts), ..healthy_link() }] {
            let times: Vec<u128> = (0..100).map(|_| sample(link).as_millis()).collect();
            assert!([0, 200, 600].iter().all(|time| times.contains(time)), "{times:?}");
        }
    }
}
