//! Agent state carried from one HA cycle to the next.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tokio::time::Instant;

use crate::cluster::ClusterMember;
use crate::dynamic::DynamicConfig;
use crate::ha::inputs::{BootstrapProgress, RewindStatus};
use crate::postgres::{ControlData, MemberServer};
use crate::view::AgentRequest;

#[derive(Default)]
pub(super) struct AgentMemory {
    /// When PostgreSQL entered its current state.
    pub since: Option<Instant>,
    pub rewind: RewindStatus,
    pub bootstrap: BootstrapProgress,
    pub is_recovering: bool,
    /// The time until which this member is guaranteed to hold the leader key.
    pub lock_until: Option<Instant>,
    /// The sender and time of the last `POST /failsafe`, which a leader sends when it cannot reach
    /// etcd.
    pub last_failsafe_call: Option<(String, Instant)>,
    /// The time until which this leader may continue without etcd.
    pub failsafe_until: Option<Instant>,
    /// The dynamic configuration from etcd, or the bootstrap configuration before the first read.
    pub dynamic: DynamicConfig,
    pub adjusted: Option<String>,
    pub old_members: BTreeMap<String, ClusterMember>,
    /// The last value read from the `failsafe` key.
    pub failsafe: Option<BTreeMap<String, String>>,
    /// The most recent `pg_controldata` output.
    pub control: Option<ControlData>,
    pub follows: Option<MemberServer>,
    pub sync: SyncHandlerState,
    /// Number of pending stops or restarts that temporarily set the `nosync` tag.
    pub no_sync: u32,
    /// True while the checkpoint after promotion is running.
    pub is_checkpointing: bool,
    /// True if any callback has run since the agent started.
    pub callback_ran: bool,
    /// True if a reload was requested, whether or not the configuration changed.
    pub reloads: bool,
    pub requests: VecDeque<AgentRequest>,
}

/// Tracking state for synchronous standbys (Patroni's `SyncHandler`).
#[derive(Default)]
pub(super) struct SyncHandlerState {
    /// The desired `synchronous_standby_names`. `None` keeps the current value.
    pub names: Option<String>,
    pub seen: String,
    /// The LSN when the agent last saw `synchronous_standby_names` change. A standby must reach it
    /// to count as synchronous.
    pub flush: u64,
    /// Standbys that have reached the `flush` LSN.
    pub ready: BTreeSet<String>,
}
