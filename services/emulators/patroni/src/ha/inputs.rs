//! The inputs to an HA decision: the observed state of this member and its peers.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_host::injected_bugs::InjectedBugs;

use crate::cluster::ClusterMember;
use crate::config::MemberTags;
use crate::dynamic::DynamicConfig;
use crate::postgres::{self, MemberServer};
use crate::view::Role;

/// This member's state as observed in one HA cycle.
#[derive(Clone, Debug)]
pub struct LocalMember {
    pub name: String,
    pub tags: MemberTags,
    /// The active dynamic configuration: the most recent one read from etcd.
    pub dynamic: DynamicConfig,
    /// True if the data directory contains a database cluster.
    pub has_data: bool,
    pub server: PostmasterState,
    pub system_id: Option<String>,
    /// PostgreSQL's role according to the agent's last action.
    pub role: Role,
    /// How long PostgreSQL has been in its current state.
    pub state_for: Duration,
    pub busy: Option<String>,
    pub bootstrap: BootstrapProgress,
    /// True if the agent tried to restart a failed PostgreSQL server and has not yet checked the
    /// result.
    pub is_recovering: bool,
    /// Whether a rewind is needed or has been performed.
    pub rewind: RewindStatus,
    /// True if `use_pg_rewind` is set and the data directory supports pg_rewind.
    pub can_rewind: bool,
    /// True if `remove_data_directory_on_diverged_timelines` is set.
    pub removes_diverged: bool,
    /// The members in the last cluster snapshot that had a leader.
    pub old_members: BTreeMap<String, ClusterMember>,
    /// The last value read from the `failsafe` key.
    pub failsafe: Option<BTreeMap<String, String>>,
    pub injected_bugs: InjectedBugs,
}

/// The state of PostgreSQL as observed by its agent.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum PostmasterState {
    #[default]
    Down,
    /// Started but not yet accepting connections.
    Starting,
    Unresponsive,
    Up(postgres::PostgresStatus),
}

/// The progress of bootstrapping a new cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BootstrapProgress {
    #[default]
    No,
    Running,
    Done,
    Failed,
}

/// The state of divergence detection and rewinding (Patroni's `REWIND_STATUS`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum RewindStatus {
    #[default]
    Initial,
    /// The primary has written a checkpoint since its promotion, so others can rewind from it.
    Checkpoint,
    /// The local timeline may have diverged from the leader's and must be checked.
    Check,
    Need,
    NotNeed,
    Success,
    Failed,
}

/// Another member's status, from its REST API.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStatus {
    /// True if the member returned a valid status.
    pub is_reachable: bool,
    pub in_recovery: bool,
    /// The member's timeline, or 0 if unknown.
    pub timeline: u64,
    /// The greater of the received and replayed LSNs. `None` for a primary.
    pub location: Option<u64>,
    pub nofailover: bool,
    pub priority: i64,
}

impl LocalMember {
    /// Returns true if PostgreSQL accepts writes. An unresponsive server is assumed to keep its
    /// last role.
    pub fn is_primary(&self) -> bool {
        match &self.server {
            PostmasterState::Up(status) => status.is_primary,
            PostmasterState::Unresponsive | PostmasterState::Starting => self.role.is_primary(),
            PostmasterState::Down => false,
        }
    }

    pub fn location(&self) -> u64 {
        match &self.server {
            PostmasterState::Up(status) => status.location,
            _ => 0,
        }
    }

    /// Returns PostgreSQL's timeline, or 0 if unknown.
    pub fn timeline(&self) -> u64 {
        match &self.server {
            PostmasterState::Up(status) => status.timeline.into(),
            _ => 0,
        }
    }

    pub fn is_nofailover(&self) -> bool {
        self.tags.nofailover || self.tags.failover_priority == Some(0)
    }

    /// Returns true if the configuration allows repairing a diverged member.
    pub fn can_rewind_or_reinitialize(&self) -> bool {
        self.can_rewind || self.removes_diverged
    }
}

impl PeerStatus {
    /// Returns the reason that the member cannot become leader, if any.
    pub fn failover_limitation(&self) -> Option<&'static str> {
        match (self.is_reachable, self.nofailover) {
            (false, _) => Some("not reachable"),
            (true, true) => Some("not allowed to promote"),
            (true, false) => None,
        }
    }
}

/// Parses a member's server address from its `conn_url` (`postgres://HOST:PORT/postgres`).
pub fn upstream(name: &str, member: &ClusterMember) -> Option<MemberServer> {
    let (_, rest) = member.conn_url.split_once("://")?;
    let authority = rest.split(['/', '?']).next()?;
    let (host, port) = authority.rsplit_once(':')?;
    Some(MemberServer {
        name: name.to_owned(),
        host: host.trim_matches(['[', ']']).to_owned(),
        port: port.parse().ok()?,
    })
}
