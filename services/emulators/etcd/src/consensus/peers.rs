//! The set of peer links, and the events that they produce.

use std::collections::BTreeMap;

use raft::eraftpb::{Message, MessageType};
use squall_host::net::HostPort;
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;

use super::Member;
use super::frames::{ForwardedReply, ForwardedRequest};
use super::link::{LinkContext, OutgoingMessage, PeerLink};

/// Maximum queued messages per link. Further messages are dropped, because Raft retransmits (etcd:
/// `streamBufSize`).
const QUEUE_MAX: usize = 4096;

/// An event from the peer transport.
pub(super) enum PeerEvent {
    Raft(Box<Message>),
    /// A connection to a peer was established.
    Connected,
    /// The connection to this peer failed or was lost, possibly with messages in flight.
    Unreachable(u64),
    /// A snapshot transfer to this peer finished, successfully (`true`) or not.
    Snapshot(u64, bool),
    /// A peer reported that this member was removed from the cluster.
    Removed,
}

/// The links to all peers, by member ID.
pub(super) struct PeerLinks {
    pub(super) own: LinkContext,
    pub(super) links: BTreeMap<u64, OpenLink>,
}

pub(super) struct OpenLink {
    urls: Vec<String>,
    queue: mpsc::Sender<OutgoingMessage>,
    _task: AbortOnDropHandle<()>,
}

impl PeerLinks {
    /// Opens a link to each of `members` except this one, and closes all other links.
    pub(super) fn sync_members(&mut self, members: &[Member]) {
        let wanted = members.iter().map(|member| (member.id, &member.peer_ur_ls));
        let mut wanted: BTreeMap<_, _> = wanted.collect();
        wanted.remove(&self.own.member_id);
        let active = &self.own.active;
        self.links.retain(|id, open| {
            let is_kept = wanted.get(id).is_some_and(|urls| **urls == open.urls);
            if !is_kept {
                active.set(*id, None);
            }
            is_kept
        });
        for (id, urls) in wanted {
            let own = &self.own;
            self.links.entry(id).or_insert_with(|| {
                let (queue, receiver) = mpsc::channel(QUEUE_MAX);
                let link = PeerLink {
                    own: own.clone(),
                    to: id,
                    targets: urls.iter().filter_map(|url| target(url)).collect(),
                };
                OpenLink {
                    urls: urls.clone(),
                    queue,
                    _task: AbortOnDropHandle::new(tokio::spawn(link.run(receiver))),
                }
            });
        }
    }

    /// Queues a Raft message. On failure, returns the recipient and whether the message was a
    /// snapshot.
    pub(super) fn send(&self, message: Message) -> Result<(), (u64, bool)> {
        let unsent = (message.to, message.get_msg_type() == MessageType::MsgSnapshot);
        let open = self.links.get(&message.to).ok_or(unsent)?;
        let sent = open.queue.try_send(OutgoingMessage::Raft(Box::new(message)));
        sent.map_err(|_| unsent)
    }

    /// Forwards a request to a peer. Drops `answer` if the request cannot be sent.
    pub(super) fn forward(
        &self,
        id: u64,
        ask: ForwardedRequest,
        answer: oneshot::Sender<ForwardedReply>,
    ) {
        if let Some(open) = self.links.get(&id) {
            // If the queue is full, the request and its reply channel are dropped.
            let _ = open.queue.try_send(OutgoingMessage::Request(ask, answer));
        }
    }
}

/// Extracts the host and port from a peer URL.
pub(super) fn target(url: &str) -> Option<HostPort> {
    let server = url.strip_prefix("http://")?.trim_end_matches('/');
    HostPort::parse(server, None)
}
