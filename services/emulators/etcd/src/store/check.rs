//! Request validation that does not depend on the store's contents (etcd: `api/v3rpc/key.go`).
//!
//! A member validates a request before proposing it, and the store validates it again before
//! applying it. Out of scope: checks that depend on keys, leases or revisions.

use std::collections::BTreeSet;

use etcd_client::proto::{
    PbDeleteRequest, PbPutRequest, PbRangeRequest, PbTxnOpRequest, PbTxnRequest, PbTxnRequestOp,
};
use etcd_client::{SortOrder, SortTarget};

use crate::command::ReplicatedAction;
use crate::error::EtcdError;

/// etcd's default of `--max-txn-ops`.
const TXN_OPS_MAX: usize = 128;

/// Validates an action before it is proposed.
pub fn check(action: &ReplicatedAction) -> Result<(), EtcdError> {
    match action {
        ReplicatedAction::Put(put) => check_put(put),
        ReplicatedAction::DeleteRange(delete) => check_key(&delete.key),
        ReplicatedAction::Txn(txn) => check_txn(txn),
        ReplicatedAction::Compact(_)
        | ReplicatedAction::LeaseGrant(_)
        | ReplicatedAction::LeaseRevoke(_)
        | ReplicatedAction::Alarm(_) => Ok(()),
    }
}

/// Validates a range request.
pub fn check_range(range: &PbRangeRequest) -> Result<(), EtcdError> {
    check_key(&range.key)?;
    if SortOrder::try_from(range.sort_order).is_err()
        || SortTarget::try_from(range.sort_target).is_err()
    {
        return Err(EtcdError::InvalidSortOption);
    }
    Ok(())
}

/// Validates a txn request.
pub fn check_txn(txn: &PbTxnRequest) -> Result<(), EtcdError> {
    check_ops(txn, TXN_OPS_MAX)?;
    Changes::from_ops(&txn.success)?;
    Changes::from_ops(&txn.failure)?;
    Ok(())
}

fn check_key(key: &[u8]) -> Result<(), EtcdError> {
    if key.is_empty() {
        return Err(EtcdError::EmptyKey);
    }
    Ok(())
}

fn check_put(put: &PbPutRequest) -> Result<(), EtcdError> {
    check_key(&put.key)?;
    if put.ignore_value && !put.value.is_empty() {
        return Err(EtcdError::ValueProvided);
    }
    if put.ignore_lease && put.lease != 0 {
        return Err(EtcdError::LeaseProvided);
    }
    Ok(())
}

/// Validates a txn's operations. `ops_max` is the operation limit minus what the enclosing txns
/// use, so it also bounds the nesting depth.
fn check_ops(txn: &PbTxnRequest, ops_max: usize) -> Result<(), EtcdError> {
    let ops = txn.success.len().max(txn.failure.len());
    let left = ops_max.checked_sub(ops.max(txn.compare.len()));
    let left = left.ok_or(EtcdError::TooManyOps)?;
    for compare in &txn.compare {
        check_key(&compare.key)?;
    }
    for op in txn.success.iter().chain(&txn.failure) {
        match &op.request {
            Some(PbTxnOpRequest::RequestRange(range)) => check_range(range)?,
            Some(PbTxnOpRequest::RequestPut(put)) => check_put(put)?,
            Some(PbTxnOpRequest::RequestDeleteRange(delete)) => check_key(&delete.key)?,
            Some(PbTxnOpRequest::RequestTxn(txn)) => check_ops(txn, left)?,
            None => return Err(EtcdError::KeyNotFound),
        }
    }
    Ok(())
}

/// The keys that a list of operations may modify. Used to reject a put of a key that is also put or
/// deleted.
#[derive(Default)]
struct Changes<'a> {
    puts: BTreeSet<&'a [u8]>,
    deletes: Vec<&'a PbDeleteRequest>,
}

impl<'a> Changes<'a> {
    /// Collects the changes in etcd's order: this list's deletions, the nested txns, then this
    /// list's puts.
    fn from_ops(ops: &'a [PbTxnRequestOp]) -> Result<Self, EtcdError> {
        let mut changes = Self::default();
        for op in ops {
            if let Some(PbTxnOpRequest::RequestDeleteRange(delete)) = &op.request {
                changes.deletes.push(delete);
            }
        }
        for op in ops {
            if let Some(PbTxnOpRequest::RequestTxn(txn)) = &op.request {
                let success = Self::from_ops(&txn.success)?;
                let failure = Self::from_ops(&txn.failure)?;
                // Only one branch runs, so both may put the same key.
                for key in success.puts.union(&failure.puts) {
                    changes.put(key)?;
                }
                changes.deletes.extend(success.deletes);
                changes.deletes.extend(failure.deletes);
            }
        }
        for op in ops {
            if let Some(PbTxnOpRequest::RequestPut(put)) = &op.request {
                changes.put(&put.key)?;
            }
        }
        Ok(changes)
    }

    fn put(&mut self, key: &'a [u8]) -> Result<(), EtcdError> {
        if self.deletes.iter().any(|delete| deletes(delete, key)) || !self.puts.insert(key) {
            return Err(EtcdError::DuplicateKey);
        }
        Ok(())
    }
}

/// Returns true if `delete` covers `key`. In this check only, etcd treats a `range_end` of one zero
/// byte ("from key") as an empty range, so such a deletion may be combined with a put (observed
/// with 3.4.23).
fn deletes(delete: &PbDeleteRequest, key: &[u8]) -> bool {
    if delete.range_end.is_empty() {
        key == delete.key
    } else {
        *key >= *delete.key && *key < *delete.range_end
    }
}
