//! The cluster as JSON (`GET /cluster`, `GET /history`; Patroni's `cluster_as_json`). Also used by
//! patronictl.

use std::sync::Arc;

use axum::response::Response;
use http::StatusCode;
use serde_json::{Value, json};

pub use super::json::as_python as as_text;
use super::json::omit_empty;
use super::{ApiError, PatroniApi, json_response};
use crate::cluster::{ClusterMember, ClusterSnapshot};

/// Returns the members sorted by name, with their roles and replication lag.
pub fn as_json(cluster: &ClusterSnapshot) -> Value {
    let members = cluster.members.iter();
    let members = members.map(|(name, of)| member(cluster, name, of));
    omit_empty(json!({
        "members": members.collect::<Value>(),
        "pause": cluster.is_paused(),
    }))
}

fn member(cluster: &ClusterSnapshot, name: &str, member: &ClusterMember) -> Value {
    let leads = cluster.is_leader(name);
    let role = if leads {
        "leader"
    } else if cluster.is_sync_standby(name) {
        "sync_standby"
    } else {
        "replica"
    };
    let (host, port) = host_port(&member.conn_url).unzip();
    let lag = || match member.xlog_location {
        Some(at) => cluster.optime().saturating_sub(at).into(),
        None => Value::from("unknown"),
    };
    omit_empty(json!({
        "name": name,
        "role": role,
        "state": member.state,
        "api_url": member.api_url,
        "host": host,
        "port": port,
        "timeline": member.timeline,
        "pending_restart": member.pending_restart,
        "scheduled_restart": member.others.get("scheduled_restart"),
        "tags": member.tags,
        "lag": (!leads).then(lag),
    }))
}

/// Extracts the host (without IPv6 brackets) and port from `postgres://HOST:PORT/postgres`.
fn host_port(conn_url: &str) -> Option<(String, u16)> {
    let uri: http::Uri = conn_url.parse().ok()?;
    let host = uri.host()?.trim_matches(['[', ']']).to_owned();
    Some((host, uri.port_u16().unwrap_or(5_432)))
}

impl PatroniApi {
    /// `GET /cluster`: always reads from etcd.
    pub(super) async fn cluster(&self) -> Result<Response, ApiError> {
        let cluster = self.backend.cluster().await?;
        Ok(json_response(StatusCode::OK, &as_json(&cluster)))
    }

    pub(super) async fn history(&self) -> Result<Response, ApiError> {
        let history = &self.cached_cluster().await?.history;
        Ok(json_response(StatusCode::OK, &json!(history)))
    }

    /// Returns the HA loop's cluster snapshot if its last etcd read succeeded. Otherwise reads from
    /// etcd.
    pub(super) async fn cached_cluster(&self) -> Result<Arc<ClusterSnapshot>, ApiError> {
        let seen = self.view.snapshot();
        match seen.cluster.filter(|_| seen.dcs_reachable) {
            Some(cluster) => Ok(cluster),
            None => Ok(Arc::new(self.backend.cluster().await?)),
        }
    }
}
