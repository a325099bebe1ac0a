//! Estimates etcd's database size, and tracks the NOSPACE alarm (etcd: `etcdserver/quota.go`).
//!
//! Compaction frees space inside the file; only defragmentation shrinks the file. Out of scope: the
//! quota, which each member enforces itself.

use etcd_client::proto::{
    PbAlarmMember, PbAlarmRequest, PbAlarmResponse, PbKeyValue, PbPutRequest, PbTxnOpRequest,
    PbTxnRequestOp,
};
use etcd_client::{AlarmAction, AlarmType};
use prost::Message;

use super::EtcdStore;
use crate::command::ReplicatedAction;

/// bbolt's page size. bbolt fills pages to 90 %.
const PAGE_BYTES: usize = 4_096;
const FILLED_BYTES: usize = PAGE_BYTES * 9 / 10;
/// Overhead per version: its revision as the bbolt key, and its element header in the page.
const VERSION_BYTES: usize = 33;

/// Estimates the file space that a version uses. A page holds at least two versions, and
/// copy-on-write adds 10 % (measured on etcd 3.4.23 with values from 100 B to 100 kB).
pub(super) fn version_bytes(kv: &PbKeyValue) -> usize {
    let bytes = VERSION_BYTES + kv.encoded_len();
    let together = (FILLED_BYTES / bytes).max(2);
    let pages = (together * bytes).div_ceil(PAGE_BYTES);
    pages * PAGE_BYTES / together * 11 / 10
}

/// Returns etcd's estimate of the bytes that an action adds. Actions that cost 0 are allowed during
/// a NOSPACE alarm.
pub fn cost(action: &ReplicatedAction) -> u64 {
    let of_put = |put: &PbPutRequest| 256 + put.key.len() + put.value.len();
    let of_ops = |ops: &[PbTxnRequestOp]| -> usize {
        let puts = ops.iter().map(|op| match &op.request {
            Some(PbTxnOpRequest::RequestPut(put)) => of_put(put),
            _ => 0,
        });
        puts.sum()
    };
    let bytes = match action {
        ReplicatedAction::Put(put) => of_put(put),
        ReplicatedAction::Txn(txn) => of_ops(&txn.success).max(of_ops(&txn.failure)),
        ReplicatedAction::LeaseGrant(_) => 64,
        ReplicatedAction::DeleteRange(_)
        | ReplicatedAction::Compact(_)
        | ReplicatedAction::LeaseRevoke(_)
        | ReplicatedAction::Alarm(_) => 0,
    };
    bytes as u64
}

impl EtcdStore {
    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Shrinks the file to the size in use.
    pub fn defragment(&mut self) {
        self.file_bytes = self.size_bytes();
    }

    /// Returns the active NOSPACE alarms.
    pub fn alarms(&self) -> Vec<PbAlarmMember> {
        self.no_space.iter().map(|id| no_space(*id)).collect()
    }

    /// Activates or deactivates a member's alarm. The response lists the affected alarm.
    pub(super) fn alarm(&mut self, request: &PbAlarmRequest) -> PbAlarmResponse {
        let id = request.member_id;
        let is_there = if request.action == AlarmAction::Activate as i32 {
            self.no_space.insert(id);
            true
        } else {
            self.no_space.remove(&id)
        };
        PbAlarmResponse { header: None, alarms: Vec::from_iter(is_there.then(|| no_space(id))) }
    }
}

fn no_space(member_id: u64) -> PbAlarmMember {
    PbAlarmMember { member_id, alarm: AlarmType::Nospace as i32 }
}
