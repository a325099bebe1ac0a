//! The possible results of a decision: a query that must run first, or the action that ends the
//! cycle.
//!
//! [`decide`](super::decide) is pure. When it needs more information it returns a query, and is
//! called again with the result in [`QueryResults`].

use std::collections::BTreeMap;

use crate::ha::inputs::PeerStatus;
use crate::postgres::MemberServer;
use crate::view::Role;

#[derive(Clone, Debug, PartialEq)]
pub enum DecisionStep {
    Query(DecisionQuery),
    /// Perform the action and end the cycle with this log message.
    End(DecisionAction, String),
}

/// An I/O operation that the HA decision logic requests. The HA loop performs it, then reruns the
/// logic with the result.
#[derive(Clone, Debug, PartialEq)]
pub enum DecisionQuery {
    /// Renew the leader key and publish the current LSN.
    RenewLock,
    /// Try to acquire the leader key, then reread the cluster.
    TakeLock,
    /// Try to acquire the `initialize` key in order to bootstrap.
    Initialize,
    /// Fetch `GET /patroni` from these members, given as URLs by name.
    Peers(BTreeMap<String, String>),
    Cluster,
    /// Wait, so that another member can acquire the leader key.
    WaitForOthers,
    /// Check whether the local timeline has diverged from this leader's.
    Diverged(MemberServer),
    /// Write this system identifier to the `initialize` key.
    WriteInitialize(String),
    /// Write the bootstrap configuration to the `config` key.
    WriteConfig,
    /// Clear the `failover` key because the request is complete or impossible.
    CleanFailover,
}

/// The results of the queries run so far in this cycle.
#[derive(Clone, Debug, Default)]
pub struct QueryResults {
    /// Whether renewing the leader key succeeded, if attempted.
    pub lock_renewed: Option<bool>,
    /// Whether acquiring the leader key succeeded, if attempted.
    pub lock_acquired: Option<bool>,
    /// Whether acquiring the `initialize` key succeeded, if attempted.
    pub initializes: Option<bool>,
    pub peers: BTreeMap<String, PeerStatus>,
    pub is_fresh: bool,
    /// True if this member has waited for others to acquire the leader key.
    pub has_waited: bool,
    /// True if the local timeline was compared with the leader's.
    pub has_compared: bool,
    /// True if the missing `initialize` key was restored.
    pub has_initialized: bool,
    /// True if the missing `config` key was restored.
    pub has_configured: bool,
    /// True if the `failover` key was cleared.
    pub has_cleaned: bool,
}

/// The action that ends an HA cycle.
#[derive(Clone, Debug, PartialEq)]
pub enum DecisionAction {
    Nothing,
    /// Perform the leader's duties: maintain synchronous standbys and the history key.
    Lead,
    /// Promote PostgreSQL, since this member holds the leader key.
    Promote,
    Demote(DemotionMode),
    Follow(Option<MemberServer>),
    /// Record a PostgreSQL role that was changed manually, and take no other action.
    RecordRole(Role),
    Bootstrap,
    /// Publish the bootstrapped cluster and acquire the leader key.
    FinishBootstrap,
    CancelBootstrap,
    /// Clone the data directory from this member, which has the given role.
    Clone(MemberServer, &'static str),
    Start(Option<MemberServer>),
    /// Run pg_rewind against the leader.
    Rewind(MemberServer),
    /// Remove the data directory and clone it again.
    Reinitialize,
    /// Release the leader key, and stop PostgreSQL if it is running without a data directory.
    Release,
    DeleteLeader,
    /// Cancel the background job.
    Cancel,
    Exit,
}

/// How a primary is demoted (Patroni's `demote`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DemotionMode {
    /// etcd is unreachable: fast shutdown, and the leader key is left to expire.
    Offline,
    /// Switchover: checkpoint, fast shutdown, then release the leader key.
    Graceful,
    /// The primary is unhealthy: immediate shutdown, then release the leader key.
    Immediate,
    /// The leader key was lost: immediate shutdown.
    NoLock,
}

impl DemotionMode {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Offline => "offline",
            Self::Graceful => "graceful",
            Self::Immediate => "immediate",
            Self::NoLock => "immediate-nolock",
        }
    }
}

/// A log level and message, emitted in addition to the cycle's final message.
pub type LogNote = (&'static str, String);
