//! Maintains the `history` key of timeline switch points, which `patronictl history` shows
//! (`update_cluster_history`).

use std::time::SystemTime;

use chrono::{DateTime, Utc};
use serde_json::{Value, json};
use squall_host::launch::BoxError;

use crate::cluster::ClusterSnapshot;
use crate::ha::agent::PatroniAgent;
use crate::ha::inputs::{LocalMember, PostmasterState};
use crate::postgres::TimelineEnd;

const LINES_MAX: usize = 100;

impl PatroniAgent {
    /// Returns true if this member, which holds the leader key, may start a new timeline. With
    /// `unique_timelines` (a Squall extension), the timeline id is first claimed in etcd.
    ///
    /// Otherwise, a leader that is promoted, writes and dies before any replica learns of its
    /// timeline shares that timeline id with the next leader. The divergence is then undetectable:
    /// the old leader is never rewound and keeps its extra rows (Patroni issue 1251).
    pub(super) async fn claim_timeline(&self, cluster: &ClusterSnapshot) -> bool {
        if !self.memory(|m| m.dynamic.unique_timelines) {
            return true;
        }
        let begun = &cluster.claimed_timeline;
        let claim = async {
            let next = self.postgres.skip_timelines(begun.timeline).await?;
            let claim = self.dcs.set_claimed_timeline(next, begun.mod_revision);
            Ok::<_, BoxError>(claim.await?)
        };
        let Err(error) = claim.await else {
            return true;
        };
        self.warning(format!("no new timeline: {error}"));
        // Clean up only here: a slow promotion in progress has not yet selected its timeline id.
        self.log.ok(self.postgres.remove_placeholders().await);
        false
    }

    pub(super) async fn update_history(&self, cluster: &ClusterSnapshot, local: &LocalMember) {
        let PostmasterState::Up(status) = &local.server else {
            return;
        };
        let timeline = status.timeline;
        let last = cluster.history.last().and_then(Value::as_array);
        let is_whole = last.is_some_and(|line| line.len() == 5);
        let lines = match timeline {
            0 => return,
            1 if cluster.history.is_empty() => return,
            1 => Vec::new(),
            _ if is_whole && cluster.timeline() == u64::from(timeline) => return,
            // Use PostgreSQL's history file, keeping the timestamps already in etcd.
            _ => match self.postgres.history(timeline).await {
                Ok(Some(forks)) => {
                    let forks = forks.iter().skip(forks.len().saturating_sub(LINES_MAX));
                    forks.map(|fork| self.line(cluster, timeline, fork)).collect()
                }
                _ => return,
            },
        };
        if let Err(error) = self.dcs.set_history(&lines).await {
            self.warning(format!("the history key was not written: {error}"));
        }
    }

    fn line(&self, cluster: &ClusterSnapshot, timeline: u32, fork: &TimelineEnd) -> Value {
        let TimelineEnd { timeline: ended, end, reason } = fork;
        let is_same = |line: &&Value| line[0] == json!(ended) && line[1] == json!(end);
        match cluster.history.iter().find(is_same) {
            Some(known) => known.clone(),
            None if ended + 1 == timeline => json!([ended, end, reason, now(), self.name()]),
            None => json!([ended, end, reason]),
        }
    }
}

/// Formats the current time like Python's `isoformat`.
fn now() -> String {
    let now = DateTime::<Utc>::from(SystemTime::now());
    now.format("%Y-%m-%dT%H:%M:%S%.6f%:z").to_string()
}
