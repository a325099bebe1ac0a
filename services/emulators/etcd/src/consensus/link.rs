//! The outgoing connection to one peer, with automatic reconnection.
//!
//! Messages that cannot be sent are dropped, because Raft retransmits. Timeouts follow etcd's
//! `rafthttp`: a connection is closed after 5 s without traffic, and reconnection is attempted
//! every 100 ms.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use prost_raft::Message as _;
use raft::eraftpb::{Message, MessageType};
use squall_host::Mutex;
use squall_host::net::{HostPort, Net, TcpStream};
use squall_host::output::StandardOutput;
use tokio::io::{AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, MissedTickBehavior, timeout};

use super::frames::{
    self, ForwardedReply, ForwardedRequest, FrameBody, FrameReader, PeerHello, PeerWelcome,
    SnapshotPart, VERSION,
};
use super::membership::Membership;
use super::peers::PeerEvent;

/// A connection is closed after this duration without traffic (etcd: `ConnReadTimeout`,
/// `ConnWriteTimeout`).
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between pings.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// Delay between connection attempts.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// Size of a snapshot chunk. Other messages are interleaved between chunks.
const PART_BYTES: usize = 256 << 10;
const BATCH_BYTES: usize = 256 << 10;

/// A message queued for a peer.
pub(super) enum OutgoingMessage {
    Raft(Box<Message>),
    Request(ForwardedRequest, oneshot::Sender<ForwardedReply>),
}

/// The connected peers, each with the time at which it connected.
#[derive(Clone, Default)]
pub(super) struct ActiveMembers(Arc<Mutex<BTreeMap<u64, Instant>>>);

impl ActiveMembers {
    pub(super) fn since(&self, id: u64) -> Option<Instant> {
        self.0.lock().get(&id).copied()
    }

    pub(super) fn set(&self, id: u64, since: Option<Instant>) {
        let mut active = self.0.lock();
        match since {
            Some(since) => active.insert(id, since),
            None => active.remove(&id),
        };
    }
}

/// State shared by all peer links of a member.
#[derive(Clone)]
pub(super) struct LinkContext {
    pub(super) net: Net,
    pub(super) out: StandardOutput,
    pub(super) cluster_id: u64,
    pub(super) member_id: u64,
    pub(super) dial_timeout: Duration,
    pub(super) events: mpsc::Sender<PeerEvent>,
    pub(super) active: ActiveMembers,
}

/// The outgoing link to one peer.
pub(super) struct PeerLink {
    pub(super) own: LinkContext,
    pub(super) to: u64,
    /// The peer's addresses. Host names are resolved on each connection attempt.
    pub(super) targets: Vec<HostPort>,
}

impl PeerLink {
    /// Sends queued messages, reconnecting as needed, until the queue is closed.
    pub(super) async fn run(self, mut queue: mpsc::Receiver<OutgoingMessage>) {
        let mut diagnostic = String::new();
        loop {
            let dial = self.dial();
            tokio::pin!(dial);
            let dialed = loop {
                tokio::select! { biased;
                    dialed = &mut dial => break dialed,
                    unsent = queue.recv() => match unsent {
                        Some(unsent) => self.drop_unsent(unsent).await,
                        None => return,
                    },
                }
            };
            let error = match dialed {
                Ok(Some(stream)) => {
                    diagnostic.clear();
                    self.own.active.set(self.to, Some(Instant::now()));
                    self.emit(PeerEvent::Connected).await;
                    let ended = PeerConnection::new(&self, stream).run(&mut queue).await;
                    self.own.active.set(self.to, None);
                    match ended {
                        Ok(()) => return,
                        Err(error) => error,
                    }
                }
                Ok(None) => return self.emit(PeerEvent::Removed).await,
                Err(error) => error,
            };
            // Log each distinct error once instead of on every retry.
            let text = format!("etcd: cannot reach member {:x}: {error}", self.to);
            if text != diagnostic {
                self.own.out.line(&text);
                diagnostic = text;
            }
            self.emit(PeerEvent::Unreachable(self.to)).await;
            tokio::time::sleep(RECONNECT_DELAY).await;
        }
    }

    async fn emit(&self, event: PeerEvent) {
        // The receiver is closed only when the member is shutting down.
        let _ = self.own.events.send(event).await;
    }

    async fn drop_unsent(&self, unsent: OutgoingMessage) {
        if let OutgoingMessage::Raft(message) = unsent
            && message.get_msg_type() == MessageType::MsgSnapshot
        {
            self.emit(PeerEvent::Snapshot(self.to, false)).await;
        }
    }

    /// Connects to the peer and completes the handshake. Returns `None` if the peer reports that
    /// this member was removed.
    async fn dial(&self) -> io::Result<Option<TcpStream>> {
        let LinkContext { net, cluster_id, member_id, dial_timeout, .. } = &self.own;
        let mut last = io::Error::new(io::ErrorKind::InvalidInput, "the member has no peer URL");
        for target in &self.targets {
            let hello = PeerHello {
                version: VERSION,
                cluster_id: *cluster_id,
                from: *member_id,
                to: self.to,
            };
            match handshake(net, target, hello, *dial_timeout).await {
                Ok((stream, FrameBody::Welcome(_))) => return Ok(Some(stream)),
                Ok((_, FrameBody::Refused(refused))) if refused.is_removed => return Ok(None),
                Ok((_, other)) => last = handshake_error(other),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

/// Connects, sends `hello`, and returns the stream with the peer's response.
async fn handshake(
    net: &Net,
    target: &HostPort,
    hello: PeerHello,
    deadline: Duration,
) -> io::Result<(TcpStream, FrameBody)> {
    let greeting = async {
        let mut stream = net.connect_name(&target.host, target.port).await?;
        // Unacknowledged data can reveal a dead peer before the idle timeout does.
        stream.set_user_timeout(IDLE_TIMEOUT)?;
        let mut bytes = Vec::new();
        frames::push(&mut bytes, FrameBody::Hello(hello));
        stream.write_all(&bytes).await?;
        let answer = FrameReader::default().next(&mut stream).await?;
        Ok((stream, answer))
    };
    let greeted = timeout(deadline, greeting).await;
    greeted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// Converts a handshake response other than `Welcome` into an error.
fn handshake_error(answer: FrameBody) -> io::Error {
    match answer {
        FrameBody::Refused(refused) => io::Error::other(refused.why),
        _ => io::Error::other("unexpected handshake response"),
    }
}

/// Fetches the member list from a peer, on behalf of a member that has no ID yet.
pub(super) async fn fetch_members(
    net: &Net,
    target: &HostPort,
    deadline: Duration,
) -> io::Result<Membership> {
    let hello = PeerHello { version: VERSION, ..PeerHello::default() };
    match handshake(net, target, hello, deadline).await?.1 {
        FrameBody::Welcome(PeerWelcome { members: Some(members) }) => Ok(members),
        other => Err(handshake_error(other)),
    }
}

struct PeerConnection<'a> {
    link: &'a PeerLink,
    read: ReadHalf<TcpStream>,
    write: WriteHalf<TcpStream>,
    pending_requests: BTreeMap<u64, oneshot::Sender<ForwardedReply>>,
    last_request_id: u64,
    /// The encoded snapshot message in progress, and the number of bytes sent.
    snapshot: Option<(Vec<u8>, usize)>,
    last_received: Instant,
}

impl<'a> PeerConnection<'a> {
    fn new(link: &'a PeerLink, stream: TcpStream) -> Self {
        let (read, write) = tokio::io::split(stream);
        Self {
            link,
            read,
            write,
            pending_requests: BTreeMap::new(),
            last_request_id: 0,
            snapshot: None,
            last_received: Instant::now(),
        }
    }

    /// Runs until the queue is closed or the connection fails.
    async fn run(mut self, queue: &mut mpsc::Receiver<OutgoingMessage>) -> io::Result<()> {
        let ended = self.exchange_frames(queue).await;
        if self.snapshot.is_some() {
            self.link.emit(PeerEvent::Snapshot(self.link.to, false)).await;
        }
        ended
    }

    async fn exchange_frames(
        &mut self,
        queue: &mut mpsc::Receiver<OutgoingMessage>,
    ) -> io::Result<()> {
        let mut reader = FrameReader::default();
        let mut pings = tokio::time::interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let mut bytes = Vec::new();
            tokio::select! { biased;
                frame = reader.next(&mut self.read) => self.handle_frame(frame?),
                next = queue.recv() => {
                    let Some(next) = next else { return Ok(()) };
                    self.push(&mut bytes, next).await;
                    while bytes.len() < BATCH_BYTES && let Ok(next) = queue.try_recv() {
                        self.push(&mut bytes, next).await;
                    }
                }
                _ = pings.tick() => {
                    if self.last_received.elapsed() > IDLE_TIMEOUT {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    self.pending_requests.retain(|_, answer| !answer.is_closed());
                    frames::push(&mut bytes, FrameBody::Ping(0));
                }
                () = std::future::ready(()), if self.snapshot.is_some() => {
                    self.push_part(&mut bytes);
                }
            }
            write(&mut self.write, &bytes).await?;
            if let Some((whole, sent)) = &self.snapshot
                && *sent == whole.len()
            {
                self.snapshot = None;
                self.link.emit(PeerEvent::Snapshot(self.link.to, true)).await;
            }
        }
    }

    fn handle_frame(&mut self, body: FrameBody) {
        self.last_received = Instant::now();
        if let FrameBody::Reply(reported) = body
            && let Some(answer) = self.pending_requests.remove(&reported.id)
        {
            // The caller may have timed out.
            let _ = answer.send(reported);
        }
    }

    async fn push(&mut self, bytes: &mut Vec<u8>, outgoing: OutgoingMessage) {
        match outgoing {
            OutgoingMessage::Raft(message) => {
                let encoded = message.encode_to_vec();
                match (message.get_msg_type(), &self.snapshot) {
                    (MessageType::MsgSnapshot, None) => self.snapshot = Some((encoded, 0)),
                    (MessageType::MsgSnapshot, Some(_)) => {
                        self.link.emit(PeerEvent::Snapshot(self.link.to, false)).await;
                    }
                    _ => frames::push(bytes, FrameBody::Raft(encoded)),
                }
            }
            OutgoingMessage::Request(mut ask, answer) => {
                self.last_request_id += 1;
                ask.id = self.last_request_id;
                self.pending_requests.insert(ask.id, answer);
                frames::push(bytes, FrameBody::Request(ask));
            }
        }
    }

    fn push_part(&mut self, bytes: &mut Vec<u8>) {
        if let Some((whole, sent)) = &mut self.snapshot {
            let end = whole.len().min(*sent + PART_BYTES);
            let part =
                SnapshotPart { bytes: whole[*sent..end].to_vec(), is_last: end == whole.len() };
            *sent = end;
            frames::push(bytes, FrameBody::Part(part));
        }
    }
}

pub(super) async fn write(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    let written = timeout(IDLE_TIMEOUT, stream.write_all(bytes)).await;
    written.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}
