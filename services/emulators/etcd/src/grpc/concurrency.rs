//! The `Lock` service, and the parts of etcd 3.4's `concurrency` package that Lock and Election
//! use. Each contender puts a leased key NAME/LEASE, and holds the lock once no older key with that
//! prefix remains.

use etcd_client::proto::{
    PbCompare, PbDeleteRequest, PbKeyValue, PbLeaseGrantRequest, PbPutRequest, PbRangeRequest,
    PbResponseHeader, PbTargetUnion, PbTxnOpRequest, PbTxnOpResponse, PbTxnRequest, PbTxnRequestOp,
    PbTxnResponse,
};
use tonic::{Request, Response, Status};

use super::electionpb::LeaderKey;
use super::kv::propose;
use super::lockpb::lock_server::Lock;
use super::lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use super::{EtcdNode, GrpcResult};
use crate::command::{ActionReply, ReplicatedAction};
use crate::error::EtcdError;

/// TTL of the session lease that the server grants when the client supplies none.
const SESSION_TTL_S: i64 = 60;
/// Numeric values of `RangeRequest`'s sort order and sort target.
const ASCEND: i32 = 1;
const DESCEND: i32 = 2;
const BY_CREATION: i32 = 2;

impl EtcdNode {
    /// Returns the session's lease ID: the client's, or a newly granted one.
    pub(super) async fn session(&self, lease: i64) -> Result<i64, Status> {
        if lease != 0 {
            return Ok(lease);
        }
        let request = PbLeaseGrantRequest { ttl: SESSION_TTL_S, id: 0 };
        Ok(self.grant(request).await?.id)
    }

    /// Creates the session's key in the wait queue `name`, or finds its existing key. Returns the
    /// key with its create revision, the existing key-value if there was one, and the response
    /// header.
    pub(super) async fn enqueue(
        &self,
        name: Vec<u8>,
        lease: i64,
        value: Vec<u8>,
    ) -> Result<(LeaderKey, Option<PbKeyValue>, Option<PbResponseHeader>), Status> {
        let key = [&prefix(&name)[..], format!("{lease:x}").as_bytes()].concat();
        let put = PbTxnOpRequest::RequestPut(PbPutRequest {
            key: key.clone(),
            value,
            lease,
            ..Default::default()
        });
        let get =
            PbTxnOpRequest::RequestRange(PbRangeRequest { key: key.clone(), ..Default::default() });
        let txn = self.if_created(&key, 0, put, Some(get)).await?;
        let revision = txn.header.as_ref().map_or(0, |header| header.revision);
        let old = first_kv(&txn).filter(|_| !txn.succeeded);
        let place = LeaderKey {
            name,
            key,
            rev: old.as_ref().map_or(revision, |old| old.create_revision),
            lease,
        };
        Ok((place, old, txn.header))
    }

    /// Waits until all keys older than `place` in its lock or election queue are deleted. The local
    /// store must already contain `place`.
    pub(super) async fn wait_for_predecessors(&self, place: &LeaderKey) -> Result<(), EtcdError> {
        let before = PbRangeRequest {
            sort_order: DESCEND,
            max_create_revision: place.rev - 1,
            ..queue_head_request(&place.name)
        };
        while let Some(last) = self.group.with_store(|store| store.range(&before))?.kvs.pop() {
            self.wait_deleted(&last).await?;
        }
        Ok(())
    }

    /// Waits until this key is deleted. A recreated key with the same name counts as a different
    /// key.
    async fn wait_deleted(&self, key: &PbKeyValue) -> Result<(), EtcdError> {
        let get = PbRangeRequest { key: key.key.clone(), keys_only: true, ..Default::default() };
        loop {
            let (found, revision) = self.with_store(|store| store.range(&get));
            let is_there = |kv: &PbKeyValue| kv.create_revision == key.create_revision;
            if !found?.kvs.iter().any(is_there) {
                return Ok(());
            }
            tokio::select! {
                biased;
                () = self.shutdown.requested() => return Err(EtcdError::Stopped),
                () = self.group.wait_past_revision(revision) => {}
            }
        }
    }

    /// Returns the oldest key in the queue according to the local store, and the store's revision.
    pub(super) fn queue_head(&self, name: &[u8]) -> Result<(Option<PbKeyValue>, i64), EtcdError> {
        let (found, revision) = self.with_store(|store| store.range(&queue_head_request(name)));
        Ok((found?.kvs.pop(), revision))
    }

    /// Runs a transaction: `then` if the create revision of `key` equals `created` (0: absent),
    /// otherwise `or_else`.
    pub(super) async fn if_created(
        &self,
        key: &[u8],
        created: i64,
        then: PbTxnOpRequest,
        or_else: Option<PbTxnOpRequest>,
    ) -> Result<PbTxnResponse, Status> {
        let op = |request| PbTxnRequestOp { request: Some(request) };
        let request = PbTxnRequest {
            compare: vec![PbCompare {
                result: 0, // equal
                target: 1, // create revision
                key: key.to_vec(),
                target_union: Some(PbTargetUnion::CreateRevision(created)),
                ..Default::default()
            }],
            success: vec![op(then)],
            failure: or_else.map(op).into_iter().collect(),
        };
        Ok(propose!(self, Txn, request))
    }

    pub(super) async fn dequeue(
        &self,
        place: &LeaderKey,
    ) -> Result<Option<PbResponseHeader>, Status> {
        let delete = PbDeleteRequest { key: place.key.clone(), ..Default::default() };
        let delete = PbTxnOpRequest::RequestDeleteRange(delete);
        let txn = self.if_created(&place.key, place.rev, delete, None);
        Ok(txn.await?.header)
    }
}

/// The gRPC lock service, modelled on etcd's `api/v3lock/lock.go` and
/// `client/v3/concurrency/mutex.go`.
#[tonic::async_trait]
impl Lock for EtcdNode {
    async fn lock(&self, request: Request<LockRequest>) -> GrpcResult<LockResponse> {
        let LockRequest { name, lease } = request.into_inner();
        let lease = self.session(lease).await?;
        let (place, _, _) = self.enqueue(name, lease, Vec::new()).await?;
        let waiting = WaiterGuard::new(self, &place);
        self.wait_for_predecessors(&place).await?;
        // The lease may have expired during the wait.
        self.group.read_barrier().await?;
        let get = PbRangeRequest { key: place.key.clone(), ..Default::default() };
        let (found, revision) = self.with_store(|store| store.range(&get));
        if found?.kvs.is_empty() {
            return Err(Status::unknown("mutex: session is expired"));
        }
        waiting.done();
        Ok(Response::new(LockResponse { header: self.header(revision), key: place.key }))
    }

    async fn unlock(&self, request: Request<UnlockRequest>) -> GrpcResult<UnlockResponse> {
        let UnlockRequest { key } = request.into_inner();
        let delete = PbDeleteRequest { key, ..Default::default() };
        let header = propose!(self, DeleteRange, delete).header;
        Ok(Response::new(UnlockResponse { header }))
    }
}

/// Deletes a waiter's key if dropped before [`WaiterGuard::done`]: the client disconnected, its
/// deadline expired, or the wait failed.
pub(super) struct WaiterGuard {
    node: EtcdNode,
    place: Option<LeaderKey>,
}

impl WaiterGuard {
    pub(super) fn new(node: &EtcdNode, place: &LeaderKey) -> Self {
        Self { node: node.clone(), place: Some(place.clone()) }
    }

    pub(super) fn done(mut self) {
        self.place = None;
    }
}

impl Drop for WaiterGuard {
    fn drop(&mut self) {
        if let Some(place) = self.place.take() {
            let node = self.node.clone();
            // If the deletion fails, lease expiry removes the key. The proposal timeout bounds this
            // task.
            tokio::spawn(async move { drop(node.dequeue(&place).await) });
        }
    }
}

/// Returns the first key-value of the transaction's first response, if that is a range response.
fn first_kv(txn: &PbTxnResponse) -> Option<PbKeyValue> {
    match txn.responses.first()?.response.as_ref()? {
        PbTxnOpResponse::ResponseRange(range) => range.kvs.first().cloned(),
        _ => None,
    }
}

fn prefix(name: &[u8]) -> Vec<u8> {
    [name, b"/"].concat()
}

fn queue_head_request(name: &[u8]) -> PbRangeRequest {
    PbRangeRequest {
        key: prefix(name),
        // The first key past the prefix: `0` follows `/` in ASCII.
        range_end: [name, b"0"].concat(),
        limit: 1,
        sort_order: ASCEND,
        sort_target: BY_CREATION,
        ..Default::default()
    }
}
