//! The `KV` service. Reads use the local store; writes go through the Raft log.

use etcd_client::proto::{
    PbAlarmRequest, PbCompactionRequest, PbCompactionResponse, PbDeleteRequest, PbDeleteResponse,
    PbKvService, PbPutRequest, PbPutResponse, PbRangeRequest, PbRangeResponse,
    PbRangeStreamResponse, PbTxnRequest, PbTxnResponse,
};
use etcd_client::{AlarmAction, AlarmType};
use tonic::{Request, Response, Status};

use super::{EtcdNode, GrpcResult, GrpcStream};
use crate::command::{ActionReply, ReplicatedAction};
use crate::consensus::CompletedAction;
use crate::error::EtcdError;
use crate::store::{self, EtcdStore};

/// Validates and proposes an action, and evaluates to the matching reply with its header set.
macro_rules! propose {
    ($node:expr, $kind:ident, $request:expr) => {{
        let done = $node.propose(ReplicatedAction::$kind($request)).await?;
        let ActionReply::$kind(mut reply) = done.reply else {
            panic!("reply does not match the action: {:?}", done.reply);
        };
        reply.header = $node.header(done.revision);
        reply
    }};
}
pub(super) use propose;

impl EtcdNode {
    /// Validates an action, checks the storage quota, and proposes the action.
    pub(super) async fn propose(
        &self,
        action: ReplicatedAction,
    ) -> Result<CompletedAction, EtcdError> {
        store::check(&action)?;
        let cost = store::cost(&action);
        let would_have = self.group.with_store(EtcdStore::file_bytes) + cost;
        if cost > 0 && would_have >= self.group.config().quota_bytes {
            let alarm = PbAlarmRequest {
                action: AlarmAction::Activate as i32,
                member_id: self.group.status().member_id,
                alarm: AlarmType::Nospace as i32,
            };
            self.group.propose(ReplicatedAction::Alarm(alarm)).await?;
            return Err(EtcdError::NoSpace);
        }
        self.group.propose(action).await
    }

    /// Waits until the local store is current enough for the read: a linearizable read needs a
    /// ReadIndex.
    async fn ready_to_read(&self, is_serializable: bool) -> Result<(), EtcdError> {
        if is_serializable { Ok(()) } else { self.group.read_barrier().await }
    }
}

#[tonic::async_trait]
impl PbKvService for EtcdNode {
    async fn range(&self, request: Request<PbRangeRequest>) -> GrpcResult<PbRangeResponse> {
        let request = request.into_inner();
        store::check_range(&request)?;
        if self.group.status().is_learner && !request.serializable {
            return Err(EtcdError::NotSupportedForLearner.into());
        }
        self.ready_to_read(request.serializable).await?;
        let (range, revision) = self.with_store(|store| store.range(&request));
        let mut range = range?;
        range.header = self.header(revision);
        Ok(Response::new(range))
    }

    type RangeStreamStream = GrpcStream<PbRangeStreamResponse>;

    /// Unimplemented: this RPC was added in etcd 3.7, after the emulated version.
    async fn range_stream(
        &self,
        _: Request<PbRangeRequest>,
    ) -> GrpcResult<Self::RangeStreamStream> {
        let why = "unknown method RangeStream for service etcdserverpb.KV";
        Err(Status::unimplemented(why))
    }

    async fn put(&self, request: Request<PbPutRequest>) -> GrpcResult<PbPutResponse> {
        let request = request.into_inner();
        Ok(Response::new(propose!(self, Put, request)))
    }

    async fn delete_range(
        &self,
        request: Request<PbDeleteRequest>,
    ) -> GrpcResult<PbDeleteResponse> {
        let request = request.into_inner();
        Ok(Response::new(propose!(self, DeleteRange, request)))
    }

    async fn txn(&self, request: Request<PbTxnRequest>) -> GrpcResult<PbTxnResponse> {
        let request = request.into_inner();
        store::check_txn(&request)?;
        if store::is_read_only(&request) {
            self.ready_to_read(store::is_serializable(&request)).await?;
            let (txn, revision) = self.with_store(|store| store.read_txn(&request));
            let mut txn = txn?;
            txn.header = self.header(revision);
            return Ok(Response::new(txn));
        }
        Ok(Response::new(propose!(self, Txn, request)))
    }

    async fn compact(
        &self,
        request: Request<PbCompactionRequest>,
    ) -> GrpcResult<PbCompactionResponse> {
        let request = request.into_inner();
        Ok(Response::new(propose!(self, Compact, request)))
    }
}
