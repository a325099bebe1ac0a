//! The `Cluster` service: lists and changes members.

use etcd_client::proto::{
    PbClusterService, PbMemberAddRequest, PbMemberAddResponse, PbMemberListRequest,
    PbMemberListResponse, PbMemberPromoteRequest, PbMemberPromoteResponse, PbMemberRemoveRequest,
    PbMemberRemoveResponse, PbMemberUpdateRequest, PbMemberUpdateResponse,
};
use tonic::{Request, Response};

use super::{EtcdNode, GrpcResult};
use crate::error::EtcdError;

/// Validates peer URLs like etcd's `types.NewURLs`: at least one, each `http` or `https` with a
/// host, a port and no path.
fn check_urls(urls: &[String]) -> Result<(), EtcdError> {
    let is_fine = |url: &String| {
        let address = match url.split_once("://") {
            Some(("http" | "https", address)) => address,
            _ => return false,
        };
        let address = address.rsplit_once(':');
        address.is_some_and(|(host, port)| {
            !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok()
        })
    };
    if !urls.is_empty() && urls.iter().all(is_fine) {
        Ok(())
    } else {
        Err(EtcdError::MemberBadUrls)
    }
}

#[tonic::async_trait]
impl PbClusterService for EtcdNode {
    async fn member_add(
        &self,
        request: Request<PbMemberAddRequest>,
    ) -> GrpcResult<PbMemberAddResponse> {
        let request = request.into_inner();
        check_urls(&request.peer_ur_ls)?;
        let added = self.group.add_member(request.peer_ur_ls, request.is_learner);
        let (members, id) = added.await?;
        Ok(Response::new(PbMemberAddResponse {
            header: self.header(0), // as in etcd, this service reports no revision
            member: members.iter().find(|member| member.id == id).cloned(),
            members,
        }))
    }

    async fn member_remove(
        &self,
        request: Request<PbMemberRemoveRequest>,
    ) -> GrpcResult<PbMemberRemoveResponse> {
        let members = self.group.remove_member(request.into_inner().id).await?;
        Ok(Response::new(PbMemberRemoveResponse { header: self.header(0), members }))
    }

    async fn member_update(
        &self,
        request: Request<PbMemberUpdateRequest>,
    ) -> GrpcResult<PbMemberUpdateResponse> {
        let request = request.into_inner();
        check_urls(&request.peer_ur_ls)?;
        let updated = self.group.update_member(request.id, request.peer_ur_ls);
        let members = updated.await?;
        Ok(Response::new(PbMemberUpdateResponse { header: self.header(0), members }))
    }

    async fn member_list(
        &self,
        request: Request<PbMemberListRequest>,
    ) -> GrpcResult<PbMemberListResponse> {
        if request.into_inner().linearizable {
            self.group.read_barrier().await?;
        }
        Ok(Response::new(PbMemberListResponse {
            header: self.header(0),
            members: self.group.members(),
        }))
    }

    async fn member_promote(
        &self,
        request: Request<PbMemberPromoteRequest>,
    ) -> GrpcResult<PbMemberPromoteResponse> {
        let members = self.group.promote_member(request.into_inner().id).await?;
        Ok(Response::new(PbMemberPromoteResponse { header: self.header(0), members }))
    }
}
