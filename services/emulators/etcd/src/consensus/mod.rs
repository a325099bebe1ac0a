//! The Raft group: log replication, leader election and membership.
//!
//! | module | purpose |
//! |---|---|
//! | `start` | bootstrap, join and restart |
//! | `node` | the task that owns the Raft node |
//! | `storage`, `log`, `snapshot` | the in-memory log, the on-disk log, and snapshots |
//! | `machine`, `membership` | the state machine: store, leases, members |
//! | `state` | state shared between the node and its handles |
//! | `waiters`, `reads` | pending proposals and linearizable reads |
//! | `peers`, `link`, `accept`, `frames` | the peer transport |
//! | `changes`, `leases` | membership and lease requests |
//!
//! Out of scope: the meaning of entries ([`crate::store`]), gRPC.

mod accept;
mod changes;
mod error;
mod frames;
mod leases;
mod link;
mod log;
mod machine;
mod membership;
mod node;
mod peers;
mod reads;
mod snapshot;
mod start;
mod state;
mod storage;
mod waiters;

use std::sync::Arc;
use std::time::Duration;

use prost::Message;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};

use crate::command::{ActionReply, ReplicatedAction, ReplicatedCommand};
use crate::config::Config;
use crate::error::EtcdError;
use crate::store::EtcdStore;
use membership::Membership;
use node::NodeRequest;
use reads::WaitingRead;
use state::MemberState;
use waiters::{AppliedEntry, Proposal};

pub use error::ConsensusError;
/// A cluster member. Its name and client URLs are empty until it has started.
pub use etcd_client::proto::PbMember as Member;
pub use start::MemberWorker;

/// A handle to the local member of the Raft group. Clones refer to the same member.
#[derive(Clone)]
pub struct GroupHandle(Arc<GroupInner>);

struct GroupInner {
    shared: MemberState,
    requests: mpsc::Sender<NodeRequest>,
    config: Config,
    active: link::ActiveMembers,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CompletedAction {
    pub reply: ActionReply,
    /// The store revision after the action was applied.
    pub revision: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberStatus {
    pub cluster_id: u64,
    pub member_id: u64,
    /// ID of the current leader, in this member's view.
    pub leader: Option<u64>,
    pub term: u64,
    /// This member's Raft commit index.
    pub committed: u64,
    /// Index of the last entry that this member applied.
    pub applied: u64,
    pub is_learner: bool,
    /// Number of leader changes that this member has observed since it started.
    pub leader_changes: u64,
}

impl MemberStatus {
    /// Returns true if this member considers itself the leader.
    pub fn is_leader(&self) -> bool {
        self.leader == Some(self.member_id)
    }
}

/// A lease's granted and remaining TTL, as reported by the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseTime {
    /// The granted TTL in seconds.
    pub granted_s: i64,
    /// The remaining TTL in whole seconds, rounded as in etcd.
    pub remaining_s: i64,
}

impl GroupHandle {
    /// Proposes an action and returns once this member has applied it, or after the request timeout
    /// (etcd: 5 s plus twice the election timeout). Blocks while there is no leader, as etcd does.
    ///
    /// [`EtcdError::NoLeader`], [`EtcdError::RequestTooLarge`], [`EtcdError::TooManyRequests`] and
    /// [`EtcdError::Stopped`] mean that the action was not applied. After [`EtcdError::TimedOut`]
    /// and [`EtcdError::TimedOutLeaderLost`] the outcome is unknown. An action that the store
    /// rejects is in the log but has no effect.
    pub async fn propose(&self, action: ReplicatedAction) -> Result<CompletedAction, EtcdError> {
        let id = self.0.shared.next_id();
        let entry = raft::eraftpb::Entry { data: encode_command(id, action), ..Default::default() };
        match self.propose_entry(id, entry).await? {
            AppliedEntry::Action(done) => Ok(done),
            AppliedEntry::Members(_) => Err(EtcdError::TimedOut),
        }
    }

    /// Proposes an entry and returns once this member has applied it.
    async fn propose_entry(
        &self,
        id: u64,
        entry: raft::eraftpb::Entry,
    ) -> Result<AppliedEntry, EtcdError> {
        if entry.data.len() > self.0.config.max_request_bytes {
            return Err(EtcdError::RequestTooLarge);
        }
        let (answer, outcome) = oneshot::channel();
        self.send_to_node(NodeRequest::Propose(Proposal {
            id,
            entry,
            answer: Some(answer),
            since: Instant::now(),
        }))?;
        self.await_outcome(outcome).await
    }

    fn send_to_node(&self, request: NodeRequest) -> Result<(), EtcdError> {
        self.0.requests.try_send(request).map_err(|error| match error {
            TrySendError::Full(_) => EtcdError::TooManyRequests,
            TrySendError::Closed(_) => EtcdError::Stopped,
        })
    }

    /// Waits for the Raft task's response. That task enforces the request timeout itself unless it
    /// is blocked on disk I/O.
    async fn await_outcome<T>(
        &self,
        outcome: oneshot::Receiver<Result<T, EtcdError>>,
    ) -> Result<T, EtcdError> {
        let limit = self.0.config.request_timeout() + Duration::from_secs(1);
        match timeout(limit, outcome).await {
            Ok(Ok(outcome)) => outcome,
            // The node is blocked, or exited with this request in flight.
            _ => Err(EtcdError::TimedOut),
        }
    }

    /// Waits until this member has applied every entry committed before the call (Raft's
    /// ReadIndex).
    pub async fn read_barrier(&self) -> Result<(), EtcdError> {
        let (answer, outcome) = oneshot::channel();
        self.send_to_node(NodeRequest::Read(WaitingRead { answer, since: Instant::now() }))?;
        self.await_outcome(outcome).await
    }

    /// Calls a closure with this member's local store, which may be stale.
    pub fn with_store<T>(&self, look: impl FnOnce(&EtcdStore) -> T) -> T {
        look(&self.0.shared.lock().machine.store)
    }

    /// Shrinks this member's database file to the size in use.
    pub fn defragment(&self) {
        self.0.shared.lock().machine.store.defragment();
    }

    /// Waits until the store's revision is greater than `revision`.
    pub async fn wait_past_revision(&self, revision: i64) {
        loop {
            let changed = self.0.shared.changed.notified();
            if self.with_store(EtcdStore::revision) > revision {
                return;
            }
            changed.await;
        }
    }

    pub fn status(&self) -> MemberStatus {
        self.0.shared.lock().status
    }

    /// Returns this member's configuration.
    pub(crate) fn config(&self) -> &Config {
        &self.0.config
    }

    /// Returns the cluster members, sorted by ID.
    pub fn members(&self) -> Vec<Member> {
        self.with_membership(Membership::list)
    }

    fn with_membership<T>(&self, look: impl FnOnce(&Membership) -> T) -> T {
        look(&self.0.shared.lock().machine.members)
    }
}

/// Encodes an action as the payload of a Raft entry.
fn encode_command(id: u64, action: ReplicatedAction) -> Vec<u8> {
    let command = ReplicatedCommand { id, action: Some(action) };
    command.encode_to_vec()
}
