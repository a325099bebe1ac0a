//! etcd's mutex (client v3, `concurrency/mutex.go`): each contender creates a key, and the oldest
//! key is the owner.
//!
//! The mutex alone does not guarantee exclusion; see [`crate::lock`].

use squall_etcd_client::client::{
    Compare, CompareOp, GetOptions, PutOptions, SortOrder, SortTarget, Txn, TxnOp, WatchOptions,
};
use squall_etcd_client::watch::is_deletion;
use squall_etcd_client::{Error, EtcdCallKind, EtcdClient, EtcdWatch};
use squall_resilient::Deadline;

use crate::store::{CounterStore, KEY, gets, revision};

/// The lock key prefix of the original service, including the second slash that etcd's client
/// appends.
const PREFIX: &str = "/distributed-lock//";

/// Returns the lock key for a lease.
pub(crate) fn key(lease: i64) -> String {
    format!("{PREFIX}{lease:x}")
}

/// Creates the lease's lock key if missing and reads the counter. Returns the key's creation
/// revision.
pub(crate) async fn enqueue(
    store: &CounterStore,
    key: &str,
    lease: i64,
    deadline: Deadline,
) -> Result<i64, Error> {
    let missing = Compare::create_revision(key, CompareOp::Equal, 0);
    let put = TxnOp::put(key, "", Some(PutOptions::new().with_lease(lease)));
    let reads = [TxnOp::get(key, None), TxnOp::get(KEY, None)];
    let [mine, counter] = reads.clone();
    let txn = Txn::new().when([missing]).and_then([mine, counter, put]).or_else(reads);
    // Idempotent: a retry finds the key that the first attempt created.
    let response = store.etcd.txn(&txn, EtcdCallKind::Read, deadline).await?;
    let [mine, counter] = gets(&response);
    store.record_response(counter.as_ref(), revision(&response));
    Ok(mine.map_or(revision(&response), |mine| mine.create_revision()))
}

/// Waits until no older lock key exists. Returns true if it had to wait.
pub(crate) async fn wait(etcd: &EtcdClient, mine: i64, deadline: Deadline) -> Result<bool, Error> {
    let older = GetOptions::new()
        .with_prefix()
        .with_sort(SortTarget::Create, SortOrder::Descend)
        .with_max_create_revision(mine - 1)
        .with_limit(1);
    let mut waited = false;
    loop {
        let response = etcd.get(PREFIX, Some(older.clone()), deadline).await?;
        let Some(last) = response.kvs().first() else {
            return Ok(waited);
        };
        waited = true;
        let at = response.header().map_or(0, |header| header.revision());
        let mut watch = EtcdWatch::new(etcd, last.key(), WatchOptions::new(), at + 1);
        while !is_deletion(&watch.next(deadline).await?) {}
    }
}
