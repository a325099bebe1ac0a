//! The cluster state in etcd: Patroni's keys under `/service/SCOPE/`, in Patroni's formats (JSON,
//! except for `leader` and `initialize`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::dynamic::DynamicConfig;

/// All of a cluster's DCS keys, from a single etcd read.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterSnapshot {
    /// The `initialize` key: PostgreSQL's system identifier, or empty while the first member
    /// bootstraps.
    pub initialize: Option<String>,
    pub config: Option<DynamicConfig>,
    /// Revision at which the `config` key was last modified.
    pub config_revision: i64,
    pub leader: Option<ClusterLeader>,
    /// The `members/NAME` keys, by member name.
    pub members: BTreeMap<String, ClusterMember>,
    /// The `failover` key: a pending switchover or failover request.
    pub failover: Option<FailoverRequest>,
    pub sync: Option<SyncState>,
    /// The `status` key: the leader's last reported LSN.
    pub status: Option<LeaderStatus>,
    /// The `history` key: the LSN at which each past timeline ended.
    pub history: Vec<Value>,
    /// The `timeline` key, a Squall extension: the latest timeline that a member has claimed
    /// (`unique_timelines`).
    pub claimed_timeline: ClaimedTimeline,
    /// The `failsafe` key: the REST API URL of each member, by name.
    pub failsafe: Option<BTreeMap<String, String>>,
    pub revision: i64,
}

/// A timeline that a member claimed before promotion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClaimedTimeline {
    /// The claimed timeline, or 0 if none has been claimed.
    pub timeline: u32,
    /// The key's mod revision, for compare-and-swap. 0 if the key does not exist.
    pub mod_revision: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterLeader {
    pub name: String,
    pub lease: i64,
}

/// The value of a member's key, which expires with its lease.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterMember {
    /// Connection URL: `postgres://HOST:PORT/postgres`.
    pub conn_url: String,
    /// REST API URL: `http://HOST:PORT/patroni`.
    pub api_url: String,
    /// PostgreSQL's state: `running`, `starting`, `stopped`, `crashed`, `creating replica`, …
    pub state: String,
    /// The member's role: `master` (Patroni 3.0's name for the primary) or `replica`.
    pub role: String,
    /// Patroni version, such as `3.0.2`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub xlog_location: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeline: Option<u32>,
    /// True if a changed setting requires a restart.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pending_restart: bool,
    /// The member's tags that differ from their defaults.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, Value>,
    #[serde(flatten)]
    pub others: BTreeMap<String, Value>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailoverRequest {
    /// The leader that should step down. `None` for a failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The member to promote. Default: any eligible member.
    #[serde(default, rename = "member", skip_serializing_if = "Option::is_none")]
    pub candidate: Option<String>,
    /// Scheduled time in RFC 3339 format. Default: immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled_at: Option<String>,
    /// Revision at which the key was last modified.
    #[serde(skip)]
    pub mod_revision: i64,
}

/// The `sync` key: the members that have every acknowledged commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncState {
    pub leader: Option<String>,
    /// Comma-separated names of the synchronous standbys.
    pub sync_standby: Option<String>,
    /// Revision at which the key was last modified.
    #[serde(skip)]
    pub mod_revision: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderStatus {
    /// The leader's WAL position (LSN), in bytes.
    pub optime: u64,
}

impl ClusterMember {
    pub fn is_running(&self) -> bool {
        self.state == "running"
    }

    pub fn has_tag(&self, tag: &str) -> bool {
        match self.tags.get(tag) {
            Some(Value::Bool(truth)) => *truth,
            Some(Value::String(text)) => matches!(text.as_str(), "true" | "on" | "yes" | "1"),
            _ => false,
        }
    }

    /// Returns true if the member must never be promoted: `nofailover`, or a `failover_priority` of
    /// 0.
    pub fn is_nofailover(&self) -> bool {
        let priority = self.tags.get("failover_priority").and_then(Value::as_i64);
        self.has_tag("nofailover") || priority.is_some_and(|priority| priority <= 0)
    }

    /// Returns the member's `replicatefrom` tag.
    pub fn replicates_from(&self) -> Option<&str> {
        self.tags.get("replicatefrom").and_then(Value::as_str)
    }
}

impl SyncState {
    /// Returns true if the member may become leader in synchronous mode.
    pub fn has(&self, name: &str) -> bool {
        self.has_standby(name) || self.leader.as_deref() == Some(name)
    }

    /// Returns true if the member is a synchronous standby.
    pub fn has_standby(&self, name: &str) -> bool {
        self.standbys().iter().any(|standby| standby == name)
    }

    /// Returns the sorted names of the synchronous standbys.
    pub fn standbys(&self) -> Vec<String> {
        let standbys = self.sync_standby.as_deref().unwrap_or_default();
        let names = standbys.split(',').map(str::trim);
        let mut names: Vec<_> = names.filter(|n| !n.is_empty()).map(str::to_owned).collect();
        names.sort();
        names
    }

    pub fn new(leader: &str, standbys: &[String]) -> Self {
        let mut standbys = standbys.to_vec();
        standbys.sort();
        Self {
            leader: Some(leader.to_owned()),
            sync_standby: (!standbys.is_empty()).then(|| standbys.join(",")),
            mod_revision: 0,
        }
    }
}

impl ClusterSnapshot {
    /// Returns the cluster's current timeline according to `history`, or 0 if unknown.
    pub fn timeline(&self) -> u64 {
        let last = self.history.last().and_then(|line| line.get(0));
        last.and_then(Value::as_u64).map_or(0, |ended| ended + 1)
    }

    pub fn is_leader(&self, name: &str) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.name == name)
    }

    /// Returns true if the member is a synchronous standby.
    pub fn is_sync_standby(&self, name: &str) -> bool {
        self.sync.as_ref().is_some_and(|sync| sync.has_standby(name))
    }

    /// Returns true if the cluster is paused (maintenance mode).
    pub fn is_paused(&self) -> bool {
        self.config.as_ref().is_some_and(DynamicConfig::is_paused)
    }

    /// Returns true in synchronous mode, where only members in `/sync` may become leader.
    pub fn is_synchronous(&self) -> bool {
        self.config.as_ref().is_some_and(|config| config.synchronous_mode)
    }

    /// Returns the leader's last known LSN, in bytes.
    pub fn optime(&self) -> u64 {
        self.status.as_ref().map_or(0, |status| status.optime)
    }

    /// Returns the leader's name and member key, if both exist.
    pub fn leader_member(&self) -> Option<(&str, &ClusterMember)> {
        let name = self.leader.as_ref()?.name.as_str();
        Some((name, self.members.get(name)?))
    }
}
