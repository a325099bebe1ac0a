//! The interface between the HA loop and the REST API.
//!
//! The loop publishes an [`AgentSnapshot`] for the API to read. The API sends requests to the loop
//! over a bounded queue.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::cluster::ClusterSnapshot;
pub use crate::enums::{Role, State};

/// Capacity of the request queue to the HA loop.
const REQUESTS_MAX: usize = 16;

/// The member's state as last published by the HA loop.
#[derive(Clone, Debug, Default)]
pub struct AgentSnapshot {
    /// The last cluster snapshot read from etcd, if any.
    pub cluster: Option<Arc<ClusterSnapshot>>,
    /// True if the last etcd read succeeded.
    pub dcs_reachable: bool,
    pub dcs_last_seen: Option<Instant>,
    /// When the last HA cycle ended. Used by `/liveness`.
    pub last_cycle: Option<Instant>,
    /// True if this member holds the leader key, or remains leader in failsafe mode.
    pub is_leader: bool,
    /// PostgreSQL's state, such as `running`, `starting` or `stopped`.
    pub state: State,
    /// PostgreSQL's role according to the agent's last action.
    pub role: Role,
    /// True if a changed setting requires a restart.
    pub pending_restart: bool,
    /// True while failsafe mode keeps the leader running.
    pub failsafe_active: bool,
}

#[derive(Debug)]
pub enum AgentRequest {
    /// Run a cycle now because a key in etcd has changed.
    Wake,
    Restart(oneshot::Sender<ApiReply>),
    Reload(oneshot::Sender<ApiReply>),
    /// `POST /reinitialize`. `force` cancels the running background job.
    Reinitialize {
        force: bool,
        reply: oneshot::Sender<ApiReply>,
    },
    /// `POST /failsafe` from the named leader, confirming that it is alive.
    Failsafe(String),
}

/// The HTTP status and text for a REST API response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiReply {
    pub status: u16,
    pub text: String,
}

/// A shared handle to the agent's snapshot and its request queue.
#[derive(Clone)]
pub struct AgentView {
    seen: Arc<watch::Sender<AgentSnapshot>>,
    requests: mpsc::Sender<AgentRequest>,
}

impl AgentView {
    /// Creates a view with an empty snapshot, and the receiver for its requests.
    pub fn new() -> (Self, mpsc::Receiver<AgentRequest>) {
        let (requests, queue) = mpsc::channel(REQUESTS_MAX);
        let seen = Arc::default();
        (Self { seen, requests }, queue)
    }

    pub fn snapshot(&self) -> AgentSnapshot {
        self.seen.borrow().clone()
    }

    /// Updates the snapshot. Called by the HA loop.
    pub fn update(&self, change: impl FnOnce(&mut AgentSnapshot)) {
        self.seen.send_modify(change);
    }

    /// Sends a request to the HA loop. Returns false if the queue is full or the loop has ended.
    pub fn try_send(&self, request: AgentRequest) -> bool {
        self.requests.try_send(request).is_ok()
    }
}
