//! Wakes the HA loop when the leader key or the dynamic configuration changes (Patroni's
//! `_process_event`).
//!
//! Out of scope: caching the keys. The loop reads them after it wakes.

use std::time::Duration;

use squall_etcd_client::client::{KeyValue, WatchOptions};
use squall_etcd_client::{Error, EtcdClient, EtcdWatch};
use squall_resilient::Deadline;

/// An etcd watch that persists across HA cycles and resumes from its last revision.
pub struct DcsWatcher {
    watch: EtcdWatch,
    keys: [String; 2],
    etcd: EtcdClient,
    prefix: String,
}

impl DcsWatcher {
    pub(super) fn new(etcd: &EtcdClient, prefix: &str, revision: i64) -> Self {
        Self {
            watch: watch(etcd, prefix, revision),
            keys: ["leader", "config"].map(|key| format!("{prefix}{key}")),
            etcd: etcd.clone(),
            prefix: prefix.to_owned(),
        }
    }

    /// Waits for a change after `revision`, or for `timeout`. Returns true on a change. Cancel
    /// safe. Never fails, because the caller rereads the keys anyway.
    pub async fn changed(&mut self, revision: i64, timeout: Duration) -> bool {
        let deadline = Deadline::after(timeout);
        loop {
            match self.watch.next(deadline).await {
                Ok(event) => {
                    let is_ours = |kv: &KeyValue| {
                        let watched = self.keys.iter().any(|key| key.as_bytes() == kv.key());
                        watched && kv.mod_revision() > revision
                    };
                    if event.kv().is_some_and(is_ours) {
                        return true;
                    }
                }
                Err(Error::NotDone(_)) if deadline.is_over() => return false,
                // The revision was compacted or the watch was rejected. Restart the watch and let
                // the loop reread the keys.
                Err(_) => {
                    self.watch = watch(&self.etcd, &self.prefix, 0);
                    tokio::time::sleep(deadline.remaining().min(Duration::from_secs(1))).await;
                    return true;
                }
            }
        }
    }
}

fn watch(etcd: &EtcdClient, prefix: &str, revision: i64) -> EtcdWatch {
    let options = WatchOptions::new().with_prefix();
    let from = if revision == 0 { 0 } else { revision + 1 };
    EtcdWatch::new(etcd, prefix, options, from)
}
