//! Parses the keys under a cluster's prefix into a [`ClusterSnapshot`].
//!
//! As in Patroni, an invalid value is treated as absent. Another agent or an operator may have
//! written it, and one bad key must not stop the cluster.

use serde::de::DeserializeOwned;
use squall_etcd_client::client::KeyValue;

use crate::cluster::{ClaimedTimeline, ClusterLeader, ClusterSnapshot, FailoverRequest, SyncState};

/// Builds a snapshot from `keys`, each of which starts with `prefix`.
pub(super) fn cluster(prefix: &str, keys: &[KeyValue], revision: i64) -> ClusterSnapshot {
    let mut cluster = ClusterSnapshot { revision, ..ClusterSnapshot::default() };
    for kv in keys {
        let key = String::from_utf8_lossy(kv.key());
        if let Some(name) = key.strip_prefix(prefix) {
            add(&mut cluster, name, kv);
        }
    }
    cluster
}

fn add(cluster: &mut ClusterSnapshot, name: &str, kv: &KeyValue) {
    let text = || String::from_utf8_lossy(kv.value()).into_owned();
    let mod_revision = kv.mod_revision();
    match name {
        "initialize" => cluster.initialize = Some(text()),
        "config" => {
            cluster.config = read(kv);
            cluster.config_revision = mod_revision;
        }
        "leader" => {
            cluster.leader = Some(ClusterLeader { name: text(), lease: kv.lease() });
        }
        "failover" => {
            let failover: Option<FailoverRequest> = read(kv);
            let is_request = |f: &FailoverRequest| named(&f.leader) || named(&f.candidate);
            cluster.failover = failover
                .filter(is_request)
                .map(|failover| FailoverRequest { mod_revision, ..failover });
        }
        // Keep the revision of an invalid value: replacing the key requires it.
        "sync" => {
            let sync: SyncState = read(kv).unwrap_or_default();
            cluster.sync = Some(SyncState { mod_revision, ..sync });
        }
        "status" => cluster.status = read(kv),
        "history" => cluster.history = read(kv).unwrap_or_default(),
        "timeline" => {
            cluster.claimed_timeline =
                ClaimedTimeline { timeline: read(kv).unwrap_or_default(), mod_revision };
        }
        "failsafe" => cluster.failsafe = read(kv),
        _ => {
            if let Some(member) = name.strip_prefix("members/")
                && !member.contains('/')
            {
                let value = read(kv).unwrap_or_default();
                cluster.members.insert(member.to_owned(), value);
            }
        }
    }
}

fn named(name: &Option<String>) -> bool {
    name.as_ref().is_some_and(|name| !name.is_empty())
}

fn read<T: DeserializeOwned>(kv: &KeyValue) -> Option<T> {
    serde_json::from_slice(kv.value()).ok()
}
