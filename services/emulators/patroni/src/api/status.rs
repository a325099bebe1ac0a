//! The member's own status (`GET /patroni`, and the body of each health check).

use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use http::StatusCode;
use serde_json::{Value, json};

use super::json::omit_empty;
use super::{PatroniApi, VERSION, json_response, time};
use crate::cluster::ClusterSnapshot;
use crate::dynamic::DynamicConfig;
use crate::postgres::{PostgresStatus, ReplicationRow};
use crate::view::{AgentSnapshot, State};

/// A point-in-time status of this member.
pub(super) struct OwnStatus {
    pub(super) snapshot: AgentSnapshot,
    /// PostgreSQL's status, if it was queried and responded.
    pub(super) status: Option<Arc<PostgresStatus>>,
}

impl OwnStatus {
    pub(super) fn cluster(&self) -> Option<&ClusterSnapshot> {
        let answers = self.snapshot.dcs_reachable;
        self.snapshot.cluster.as_deref().filter(|_| answers)
    }

    /// Returns PostgreSQL's state, using Patroni's names.
    pub(super) fn state(&self) -> &'static str {
        match (&self.status, self.snapshot.state) {
            (None, State::Running) => "unknown",
            (_, state) => state.as_str(),
        }
    }

    /// Returns the role that PostgreSQL reports, or the last known role if it did not respond.
    pub(super) fn role(&self) -> &'static str {
        match &self.status {
            Some(status) if status.is_primary => "master",
            Some(_) => "replica",
            None => self.snapshot.role.as_str(),
        }
    }

    /// Returns true if the DCS lists this member as a synchronous standby.
    pub(super) fn is_synchronous(&self, name: &str) -> bool {
        let Some(cluster) = self.cluster().filter(|_| self.role() == "replica") else {
            return false;
        };
        self.status.is_some() && cluster.is_synchronous() && cluster.is_sync_standby(name)
    }

    pub(super) fn is_paused(&self) -> bool {
        let cluster = self.snapshot.cluster.as_ref();
        cluster.is_some_and(|cluster| cluster.is_paused())
    }

    pub(super) fn is_unlocked(&self) -> bool {
        self.cluster().is_none_or(|known| known.leader.is_none())
    }

    /// Returns the time of the last successful DCS request in Unix seconds, or 0 if there was none.
    pub(super) fn dcs_last_seen_s(&self) -> i64 {
        let Some(at) = self.snapshot.dcs_last_seen else {
            return 0;
        };
        let ago = i64::try_from(at.elapsed().as_micros()).unwrap_or(i64::MAX);
        time::now_us().saturating_sub(ago) / 1_000_000
    }
}

impl PatroniApi {
    /// Returns this member's status. Queries PostgreSQL only if it is in a state in which it may
    /// respond.
    pub(super) async fn own_status(&self) -> OwnStatus {
        let status = if self.view.snapshot().state.may_respond() {
            self.status_query.join_or_start(&self.backend).await
        } else {
            None
        };
        // Read the snapshot after the query, to include what the HA loop did meanwhile.
        OwnStatus { snapshot: self.view.snapshot(), status }
    }

    /// Returns true if, according to the HA loop, this member is the leader and PostgreSQL is
    /// running.
    pub(super) fn is_running_leader(&self) -> bool {
        let seen = self.view.snapshot();
        seen.is_leader && seen.state == State::Running
    }

    pub(super) async fn patroni(&self) -> Response {
        let own = self.own_status().await;
        json_response(StatusCode::OK, &self.document(&own))
    }

    /// Builds the status document, with keys in Patroni's order.
    pub(super) fn document(&self, own: &OwnStatus) -> Value {
        let config = &self.config;
        let status = own.status.as_deref();
        let replicas = status.map_or(&[][..], |status| &status.replication);
        let replicas = (!replicas.is_empty()).then(|| replicas.iter().map(replica));
        let cluster = own.snapshot.cluster.as_ref();
        let system = cluster.and_then(|cluster| cluster.initialize.clone());
        omit_empty(json!({
            "state": own.state(),
            "postmaster_start_time": status.map(|status| &status.started),
            "role": own.role(),
            "server_version": status.map(|status| status.version),
            "xlog": status.map(xlog),
            "sync_standby": own.is_synchronous(&config.name),
            "timeline": status.map(|status| status.timeline),
            "replication": replicas.map(Value::from_iter),
            "cluster_unlocked": own.is_unlocked(),
            "failsafe_mode_is_active": own.snapshot.failsafe_active,
            "dcs_last_seen": own.dcs_last_seen_s(),
            "tags": config.tags.non_default(),
            "database_system_identifier": system.filter(|system| !system.is_empty()),
            "pending_restart": own.snapshot.pending_restart,
            "patroni": {"version": VERSION, "scope": config.scope},
            "pause": own.is_paused(),
        }))
    }

    /// Returns the TTL of the leader key.
    pub(super) fn ttl(&self) -> Duration {
        Duration::from_secs(self.dynamic(|config| config.ttl))
    }

    /// Reads a value from the most recently seen dynamic configuration.
    pub(super) fn dynamic<T>(&self, of: impl Fn(&DynamicConfig) -> T) -> T {
        let cluster = self.view.snapshot().cluster;
        let shared = cluster.as_ref().and_then(|c| c.config.as_ref());
        of(shared.unwrap_or(&self.config.bootstrap.dcs))
    }
}

fn xlog(status: &PostgresStatus) -> Value {
    if status.is_primary {
        json!({"location": status.location})
    } else {
        json!({
            "received_location": status.received_or_replayed(),
            "replayed_location": status.replayed,
            "replayed_timestamp": status.replayed_time,
            "paused": status.replay_paused,
        })
    }
}

fn replica(replica: &ReplicationRow) -> Value {
    json!({
        "usename": replica.usename,
        "application_name": replica.application_name,
        "client_addr": replica.client_addr,
        "state": replica.state,
        "sync_state": replica.sync_state,
        "sync_priority": replica.sync_priority,
    })
}
