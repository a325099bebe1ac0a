//! The `Lease` service. Grants and revocations go through the Raft log; only the leader tracks
//! remaining TTLs.

use etcd_client::proto::{
    PbLeaseGrantRequest, PbLeaseGrantResponse, PbLeaseKeepAliveRequest, PbLeaseKeepAliveResponse,
    PbLeaseLeasesRequest, PbLeaseLeasesResponse, PbLeaseRevokeRequest, PbLeaseRevokeResponse,
    PbLeaseService, PbLeaseStatus, PbLeaseTimeToLiveRequest, PbLeaseTimeToLiveResponse,
};
use futures::stream::unfold;
use tonic::{Request, Response, Status, Streaming};

use super::kv::propose;
use super::{EtcdNode, GrpcResult, GrpcStream, guard};
use crate::command::{ActionReply, ReplicatedAction};
use crate::error::EtcdError;
use crate::lessor::ttl_min_s;

impl EtcdNode {
    /// Grants a lease. If the request has no ID, a random one is assigned.
    pub(super) async fn grant(
        &self,
        mut request: PbLeaseGrantRequest,
    ) -> Result<PbLeaseGrantResponse, Status> {
        while request.id == 0 {
            let why = |error| format!("no entropy for a lease's number: {error}");
            let random = getrandom::u64().map_err(|error| Status::internal(why(error)))?;
            request.id = (random >> 1) as i64;
        }
        request.ttl = request.ttl.max(ttl_min_s(self.group.config().election));
        Ok(propose!(self, LeaseGrant, request))
    }

    /// Renews a lease. The response has its TTL, or 0 if the lease does not exist.
    async fn keep_alive(
        &self,
        request: PbLeaseKeepAliveRequest,
    ) -> Result<PbLeaseKeepAliveResponse, Status> {
        // Take the header first, so that its revision is not later than the renewal.
        let header = self.header_now();
        let ttl = match self.group.renew(request.id).await {
            Err(EtcdError::LeaseNotFound) => 0,
            renewed => renewed?,
        };
        Ok(PbLeaseKeepAliveResponse { header, id: request.id, ttl })
    }
}

#[tonic::async_trait]
impl PbLeaseService for EtcdNode {
    async fn lease_grant(
        &self,
        request: Request<PbLeaseGrantRequest>,
    ) -> GrpcResult<PbLeaseGrantResponse> {
        Ok(Response::new(self.grant(request.into_inner()).await?))
    }

    async fn lease_revoke(
        &self,
        request: Request<PbLeaseRevokeRequest>,
    ) -> GrpcResult<PbLeaseRevokeResponse> {
        let request = request.into_inner();
        Ok(Response::new(propose!(self, LeaseRevoke, request)))
    }

    type LeaseKeepAliveStream = GrpcStream<PbLeaseKeepAliveResponse>;

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<PbLeaseKeepAliveRequest>>,
    ) -> GrpcResult<Self::LeaseKeepAliveStream> {
        let (metadata, _, requests) = request.into_parts();
        let state = Some((self.clone(), requests));
        let answers = unfold(state, async |state| {
            let (node, mut requests) = state?;
            let request = requests.message().await.ok()??;
            let answer = node.keep_alive(request).await;
            let next = answer.is_ok().then_some((node, requests));
            Some((answer, next))
        });
        let answers = guard::stream(self, &metadata, Box::pin(answers));
        Ok(Response::new(answers))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<PbLeaseTimeToLiveRequest>,
    ) -> GrpcResult<PbLeaseTimeToLiveResponse> {
        let request = request.into_inner();
        let time = match self.group.lease_time(request.id).await {
            Err(EtcdError::LeaseNotFound) => None,
            time => time?,
        };
        let mut response = PbLeaseTimeToLiveResponse {
            header: self.header_now(),
            id: request.id,
            ttl: -1,
            ..Default::default()
        };
        if let Some(time) = time {
            response.ttl = time.remaining_s;
            response.granted_ttl = time.granted_s;
            if request.keys {
                self.group.read_barrier().await?;
                response.keys = self.group.with_store(|store| {
                    let lease = store.lease(request.id);
                    lease.map_or_else(Vec::new, |lease| lease.keys.iter().cloned().collect())
                });
            }
        }
        Ok(Response::new(response))
    }

    async fn lease_leases(
        &self,
        _: Request<PbLeaseLeasesRequest>,
    ) -> GrpcResult<PbLeaseLeasesResponse> {
        let leases = self.group.with_store(|store| {
            let leases = store.leases();
            leases.map(|(id, _)| PbLeaseStatus { id }).collect()
        });
        Ok(Response::new(PbLeaseLeasesResponse { header: self.header_now(), leases }))
    }
}
