//! The `Maintenance` service: member status, alarms, hashes and snapshots.

use etcd_client::proto::{
    PbAlarmRequest, PbAlarmResponse, PbDefragmentRequest, PbDefragmentResponse, PbDowngradeRequest,
    PbDowngradeResponse, PbHashKvRequest, PbHashKvResponse, PbHashRequest, PbHashResponse,
    PbMaintenanceService, PbMoveLeaderRequest, PbMoveLeaderResponse, PbSnapshotRequest,
    PbSnapshotResponse, PbStatusRequest, PbStatusResponse,
};
use etcd_client::{AlarmAction, AlarmType};
use futures::stream::iter;
use sha2::{Digest, Sha256};
use tonic::{Request, Response, Status};

use super::kv::propose;
use super::{EtcdNode, GrpcResult, GrpcStream, VERSION, guard};
use crate::command::{ActionReply, ReplicatedAction};
use crate::error::EtcdError;
use crate::snapshot;
use crate::store::EtcdStore;

/// Size of each chunk in a snapshot stream (etcd: `snapshotSendBufferSize`).
const BLOB_BYTES: usize = 32 * 1_024;

#[tonic::async_trait]
impl PbMaintenanceService for EtcdNode {
    /// Handles `Maintenance.Alarm`. The response has no header, as in etcd. Corruption checks are
    /// not emulated, so there is no CORRUPT alarm.
    async fn alarm(&self, request: Request<PbAlarmRequest>) -> GrpcResult<PbAlarmResponse> {
        let request = request.into_inner();
        let is_corrupt = request.alarm == AlarmType::Corrupt as i32;
        if request.action != AlarmAction::Get as i32 {
            if is_corrupt {
                let why = "the etcd emulator does not support the CORRUPT alarm";
                return Err(Status::unimplemented(why));
            }
            let answer = PbAlarmResponse { header: None, ..propose!(self, Alarm, request) };
            return Ok(Response::new(answer));
        }
        self.group.read_barrier().await?;
        let mut alarms = self.group.with_store(EtcdStore::alarms);
        alarms.retain(|_| !is_corrupt);
        Ok(Response::new(PbAlarmResponse { header: None, alarms }))
    }

    async fn status(&self, _: Request<PbStatusRequest>) -> GrpcResult<PbStatusResponse> {
        let standing = self.group.status();
        let (file, in_use, alarms) =
            self.group.with_store(|store| (store.file_bytes(), store.size_bytes(), store.alarms()));
        let no_leader = standing.leader.is_none().then(|| EtcdError::NoLeader.to_string());
        let alarmed =
            alarms.iter().map(|alarm| format!("memberID:{} alarm:NOSPACE ", alarm.member_id));
        Ok(Response::new(PbStatusResponse {
            header: self.header_now(),
            version: VERSION.to_owned(),
            db_size: file as i64,
            db_size_in_use: in_use as i64,
            leader: standing.leader.unwrap_or(0),
            raft_index: standing.committed,
            raft_applied_index: standing.applied,
            raft_term: standing.term,
            errors: no_leader.into_iter().chain(alarmed).collect(),
            is_learner: standing.is_learner,
            ..Default::default()
        }))
    }

    async fn defragment(
        &self,
        _: Request<PbDefragmentRequest>,
    ) -> GrpcResult<PbDefragmentResponse> {
        self.group.defragment();
        Ok(Response::new(PbDefragmentResponse { header: None })) // as in etcd
    }

    async fn hash(&self, _: Request<PbHashRequest>) -> GrpcResult<PbHashResponse> {
        let (hash, revision) = self.with_store(EtcdStore::hash);
        Ok(Response::new(PbHashResponse { header: self.header(revision), hash }))
    }

    async fn hash_kv(&self, request: Request<PbHashKvRequest>) -> GrpcResult<PbHashKvResponse> {
        let wanted = request.into_inner().revision;
        let (found, revision) = self.with_store(|store| store.hash_kv(wanted));
        let (hash, compact_revision) = found?;
        Ok(Response::new(PbHashKvResponse {
            header: self.header(revision),
            hash,
            compact_revision,
            ..Default::default()
        }))
    }

    type SnapshotStream = GrpcStream<PbSnapshotResponse>;

    async fn snapshot(
        &self,
        request: Request<PbSnapshotRequest>,
    ) -> GrpcResult<Self::SnapshotStream> {
        let file = self.group.with_store(snapshot::file);
        let digest = Sha256::digest(&file).to_vec();
        let starts = (0..file.len()).step_by(BLOB_BYTES);
        let blobs = starts.map(move |start| {
            let end = file.len().min(start + BLOB_BYTES);
            Ok(PbSnapshotResponse {
                remaining_bytes: (file.len() - end) as u64,
                blob: file[start..end].to_vec(),
                ..Default::default()
            })
        });
        // The trailing digest, which etcdctl strips and verifies.
        let last = Ok(PbSnapshotResponse { blob: digest, ..Default::default() });
        let answers = Box::pin(iter(blobs.chain([last])));
        let answers = guard::stream(self, request.metadata(), answers);
        Ok(Response::new(answers))
    }

    async fn move_leader(
        &self,
        request: Request<PbMoveLeaderRequest>,
    ) -> GrpcResult<PbMoveLeaderResponse> {
        let target = request.into_inner().target_id;
        self.group.move_leader(target).await?;
        Ok(Response::new(PbMoveLeaderResponse { header: None })) // as in etcd
    }

    /// Unimplemented: this RPC was added in etcd 3.6, after the emulated version.
    async fn downgrade(&self, _: Request<PbDowngradeRequest>) -> GrpcResult<PbDowngradeResponse> {
        let why = "unknown method Downgrade for service etcdserverpb.Maintenance";
        Err(Status::unimplemented(why))
    }
}
