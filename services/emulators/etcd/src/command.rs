//! Commands replicated through the Raft log, and their replies: etcd's requests and responses
//! without headers.

use etcd_client::proto::{
    PbAlarmRequest, PbAlarmResponse, PbCompactionRequest, PbCompactionResponse, PbDeleteRequest,
    PbDeleteResponse, PbLeaseGrantRequest, PbLeaseGrantResponse, PbLeaseRevokeRequest,
    PbLeaseRevokeResponse, PbPutRequest, PbPutResponse, PbTxnRequest, PbTxnResponse,
};

#[derive(Clone, PartialEq, prost::Message)]
pub struct ReplicatedCommand {
    /// Request ID, unique in the cluster. Matches the applied command to the request that is
    /// waiting for it.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(oneof = "ReplicatedAction", tags = "2, 3, 4, 5, 6, 7, 8")]
    pub action: Option<ReplicatedAction>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum ReplicatedAction {
    #[prost(message, tag = "2")]
    Put(PbPutRequest),
    #[prost(message, tag = "3")]
    DeleteRange(PbDeleteRequest),
    #[prost(message, tag = "4")]
    Txn(PbTxnRequest),
    #[prost(message, tag = "5")]
    Compact(PbCompactionRequest),
    /// `Lease.LeaseGrant`. Before the request is proposed, the lease ID is assigned and the TTL is
    /// raised to at least the minimum.
    #[prost(message, tag = "6")]
    LeaseGrant(PbLeaseGrantRequest),
    /// `Lease.LeaseRevoke`, requested by a client or caused by expiry.
    #[prost(message, tag = "7")]
    LeaseRevoke(PbLeaseRevokeRequest),
    /// `Maintenance.Alarm`, for a member that has exceeded its storage quota.
    #[prost(message, tag = "8")]
    Alarm(PbAlarmRequest),
}

/// The reply to the [`ReplicatedAction`] variant of the same name. Its `header` is `None`.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)]
pub enum ActionReply {
    Put(PbPutResponse),
    DeleteRange(PbDeleteResponse),
    Txn(PbTxnResponse),
    Compact(PbCompactionResponse),
    LeaseGrant(PbLeaseGrantResponse),
    LeaseRevoke(PbLeaseRevokeResponse),
    Alarm(PbAlarmResponse),
}
