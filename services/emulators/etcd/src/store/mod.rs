//! The replicated MVCC store: keys with their revisions, leases and compaction.
//!
//! Applying the same commands in the same order produces a byte-identical store on every member.
//! Out of scope: time (the leader tracks lease expiry, see [`crate::lessor`]), the Raft log, the
//! disk.

mod check;
mod events;
mod history;
mod range;
mod snapshot;
mod space;
mod span;
mod txn;

use std::collections::{BTreeMap, BTreeSet};

use etcd_client::proto::{
    PbDeleteRequest, PbDeleteResponse, PbLeaseGrantRequest, PbLeaseGrantResponse, PbPutRequest,
    PbPutResponse,
};

use crate::command::{ActionReply, ReplicatedAction};
use crate::error::EtcdError;
use crate::lessor::TTL_MAX_S;

pub use check::{check, check_range, check_txn};
use history::StoreHistory;
pub use space::cost;
use span::KeySpan;
pub use txn::{is_read_only, is_serializable};

/// All keys and leases of the cluster, as of the last applied log entry.
#[derive(Debug)]
pub struct EtcdStore {
    revision: i64,
    /// The last compaction revision, or -1 if there was no compaction. As in etcd, -1 allows a
    /// compaction at revision 0.
    compacted: i64,
    history: StoreHistory,
    leases: LeaseTable,
    /// IDs of the members with an active NOSPACE alarm.
    no_space: BTreeSet<u64>,
    /// Simulated database file size: the peak size of the history since the last defragmentation.
    file_bytes: u64,
}

/// A lease and its attached keys. Expiry is tracked in `crate::lessor`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredLease {
    /// The granted TTL in seconds.
    pub ttl_s: i64,
    pub keys: BTreeSet<Vec<u8>>,
}

type LeaseTable = BTreeMap<i64, StoredLease>;

/// Moves a key from lease `before` to lease `after`. Lease 0 means no lease.
fn reattach(leases: &mut LeaseTable, key: &[u8], before: i64, after: i64) {
    if before == after {
        return;
    }
    if let Some(lease) = leases.get_mut(&before) {
        lease.keys.remove(key);
    }
    if let Some(lease) = leases.get_mut(&after) {
        lease.keys.insert(key.to_vec());
    }
}

impl Default for EtcdStore {
    fn default() -> Self {
        Self::new()
    }
}

impl EtcdStore {
    /// Creates an empty store at revision 1, as etcd does.
    pub fn new() -> Self {
        Self {
            revision: 1,
            compacted: -1,
            history: StoreHistory::default(),
            leases: LeaseTable::new(),
            no_space: BTreeSet::new(),
            file_bytes: 0,
        }
    }

    /// Applies the action of the next log entry and returns its reply. An error leaves the store
    /// unchanged.
    ///
    /// Headers are `None`, except that a txn's operations carry the revision, as in etcd. A lease's
    /// ID and TTL are used as given; see [`crate::lessor::ttl_min_s`].
    pub fn apply(&mut self, action: &ReplicatedAction) -> Result<ActionReply, EtcdError> {
        check(action)?;
        if !self.no_space.is_empty() && cost(action) > 0 {
            return Err(EtcdError::NoSpace);
        }
        let reply = match action {
            ReplicatedAction::Put(put) => {
                self.check_lease(put.lease)?;
                self.check_ignore_flags(put)?;
                ActionReply::Put(self.put(put))
            }
            ReplicatedAction::DeleteRange(delete) => {
                ActionReply::DeleteRange(self.delete_range(delete))
            }
            ReplicatedAction::Txn(txn) => ActionReply::Txn(self.txn(txn)?),
            ReplicatedAction::Compact(request) => {
                self.compact(request.revision)?;
                ActionReply::Compact(Default::default())
            }
            ReplicatedAction::LeaseGrant(grant) => ActionReply::LeaseGrant(self.grant(grant)?),
            ReplicatedAction::LeaseRevoke(request) => {
                self.revoke(request.id)?;
                ActionReply::LeaseRevoke(Default::default())
            }
            ReplicatedAction::Alarm(request) => ActionReply::Alarm(self.alarm(request)),
        };
        self.revision = self.visible_revision();
        self.file_bytes = self.file_bytes.max(self.size_bytes());
        Ok(reply)
    }

    /// Returns the revision of the last change, or 1 if there was none.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the last compaction revision, or 0 if there was none.
    pub fn compacted(&self) -> i64 {
        self.compacted.max(0)
    }

    /// Returns the lease with this ID, if it exists.
    pub fn lease(&self, id: i64) -> Option<&StoredLease> {
        self.leases.get(&id)
    }

    pub fn leases(&self) -> impl ExactSizeIterator<Item = (i64, &StoredLease)> {
        self.leases.iter().map(|(&id, lease)| (id, lease))
    }

    /// Returns an estimate of the database bytes that etcd would have in use.
    pub fn size_bytes(&self) -> u64 {
        self.history.bytes() as u64
    }

    /// Returns the revision visible to reads: the current one, or the next one once the log entry
    /// being applied has modified a key.
    fn visible_revision(&self) -> i64 {
        self.revision.max(self.history.newest())
    }

    fn put(&mut self, put: &PbPutRequest) -> PbPutResponse {
        let before = self.history.at(&put.key, i64::MAX);
        let lease_before = before.map_or(0, |kv| kv.lease);
        // With `ignore_value` or `ignore_lease`, the key can be missing only after a "from key"
        // deletion in the same txn. etcd crashes in that case; the emulator treats the old value
        // and lease as empty.
        let value = match before {
            Some(before) if put.ignore_value => before.value.clone(),
            _ => put.value.clone(),
        };
        let lease = if put.ignore_lease { lease_before } else { put.lease };
        let prev_kv = before.filter(|_| put.prev_kv).cloned();
        self.history.put(self.revision + 1, &put.key, value, lease);
        reattach(&mut self.leases, &put.key, lease_before, lease);
        PbPutResponse { header: None, prev_kv }
    }

    fn delete_range(&mut self, delete: &PbDeleteRequest) -> PbDeleteResponse {
        let span = KeySpan::new(&delete.key, &delete.range_end);
        let there = self.history.all_at(span, i64::MAX);
        let there = there.map(|kv| (kv.key.clone(), kv.lease, delete.prev_kv.then(|| kv.clone())));
        let there: Vec<_> = there.collect();
        let mut response = PbDeleteResponse { deleted: there.len() as i64, ..Default::default() };
        for (key, lease, prev_kv) in there {
            self.delete(key, lease);
            response.prev_kvs.extend(prev_kv);
        }
        response
    }

    fn delete(&mut self, key: Vec<u8>, lease: i64) {
        reattach(&mut self.leases, &key, lease, 0);
        self.history.delete(self.revision + 1, key);
    }

    fn compact(&mut self, revision: i64) -> Result<(), EtcdError> {
        if revision <= self.compacted {
            return Err(EtcdError::Compacted);
        }
        if revision > self.revision {
            return Err(EtcdError::FutureRevision);
        }
        self.compacted = revision;
        self.history.compact(revision);
        Ok(())
    }

    fn grant(&mut self, grant: &PbLeaseGrantRequest) -> Result<PbLeaseGrantResponse, EtcdError> {
        if grant.id == 0 {
            return Err(EtcdError::LeaseNotFound);
        }
        if grant.ttl > TTL_MAX_S {
            return Err(EtcdError::LeaseTtlTooLarge);
        }
        if self.leases.contains_key(&grant.id) {
            return Err(EtcdError::LeaseExists);
        }
        let lease = StoredLease { ttl_s: grant.ttl, ..Default::default() };
        self.leases.insert(grant.id, lease);
        Ok(PbLeaseGrantResponse { id: grant.id, ttl: grant.ttl, ..Default::default() })
    }

    fn revoke(&mut self, id: i64) -> Result<(), EtcdError> {
        let lease = self.leases.remove(&id).ok_or(EtcdError::LeaseNotFound)?;
        for key in lease.keys {
            self.delete(key, id);
        }
        Ok(())
    }

    /// Checks that the lease exists. Lease 0 means no lease.
    fn check_lease(&self, lease: i64) -> Result<(), EtcdError> {
        if lease != 0 && !self.leases.contains_key(&lease) {
            return Err(EtcdError::LeaseNotFound);
        }
        Ok(())
    }

    /// Checks that the key exists if the put has `ignore_value` or `ignore_lease`.
    fn check_ignore_flags(&self, put: &PbPutRequest) -> Result<(), EtcdError> {
        let keeps = put.ignore_value || put.ignore_lease;
        if keeps && self.history.at(&put.key, i64::MAX).is_none() {
            return Err(EtcdError::KeyNotFound);
        }
        Ok(())
    }
}
