//! The gRPC services: etcd-client's generated servers plus Lock and Election, implemented on a
//! [`GroupHandle`].
//!
//! | module | purpose |
//! |---|---|
//! | `guard` | checks on every request: leader, learner, deadline, shutdown |
//! | `kv` | `KV` |
//! | `watch` | `Watch`; events are fetched as the client consumes them |
//! | `lease` | `Lease` |
//! | `concurrency` | `Lock`, sessions and wait queues |
//! | `election` | `Election`, built on the same wait queues |
//! | `cluster`, `maintenance` | `Cluster`, `Maintenance` |
//!
//! Out of scope: `tonic::transport::Server`, which opens its own sockets; compression.

mod cluster;
mod concurrency;
mod election;
mod guard;
mod kv;
mod lease;
mod maintenance;
mod watch;

use std::pin::Pin;

use axum::Router;
use axum::routing::any;
use etcd_client::proto::{
    PbClusterServer, PbKvServer, PbLeaseServer, PbMaintenanceServer, PbResponseHeader,
    PbWatchServer,
};
use futures::Stream;
use squall_host::Shutdown;
use tonic::service::Routes;
use tonic::{Response, Status};

use crate::consensus::GroupHandle;
use crate::error::EtcdError;
use crate::store::EtcdStore;
use electionpb::election_server::ElectionServer;
use lockpb::lock_server::LockServer;

#[allow(missing_docs, unreachable_pub, clippy::all)] // generated
mod lockpb {
    tonic::include_proto!("v3lockpb");
}

#[allow(missing_docs, unreachable_pub, clippy::all)] // generated
mod electionpb {
    tonic::include_proto!("v3electionpb");
}

/// The etcd version that the emulator reports: that of Debian's package, against which the emulator
/// is tested.
pub(crate) const VERSION: &str = "3.4.23";
/// Allowed gRPC message size in excess of the maximum request size (etcd: `grpcOverheadBytes`).
const MESSAGE_OVERHEAD_BYTES: usize = 512 * 1_024;

type GrpcResult<T> = Result<Response<T>, Status>;
type GrpcStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// The state shared by all gRPC services. Clones refer to the same member.
#[derive(Clone)]
pub(crate) struct EtcdNode {
    pub(crate) group: GroupHandle,
    pub(crate) shutdown: Shutdown,
}

impl EtcdNode {
    pub(crate) fn message_bytes_max(&self) -> usize {
        self.group.config().max_request_bytes + MESSAGE_OVERHEAD_BYTES
    }

    /// Builds a response header for a store revision.
    fn header(&self, revision: i64) -> Option<PbResponseHeader> {
        let standing = self.group.status();
        Some(PbResponseHeader {
            cluster_id: standing.cluster_id,
            member_id: standing.member_id,
            revision,
            raft_term: standing.term,
        })
    }

    /// Calls a closure with the local store. Returns its result and the store's revision.
    fn with_store<T>(&self, look: impl FnOnce(&EtcdStore) -> T) -> (T, i64) {
        self.group.with_store(|store| (look(store), store.revision()))
    }

    /// Builds a response header for the current revision.
    fn header_now(&self) -> Option<PbResponseHeader> {
        self.header(self.group.with_store(EtcdStore::revision))
    }
}

pub(crate) fn routes(node: EtcdNode) -> Router {
    macro_rules! server {
        ($server:ident) => {
            $server::new(node.clone()).max_decoding_message_size(node.message_bytes_max())
        };
    }
    let mut routes = Routes::builder();
    routes
        .add_service(server!(PbKvServer))
        .add_service(server!(PbWatchServer))
        .add_service(server!(PbLeaseServer))
        .add_service(server!(PbClusterServer))
        .add_service(server!(PbMaintenanceServer))
        .add_service(server!(LockServer))
        .add_service(server!(ElectionServer));
    let router = routes.routes().into_axum_router();
    // etcd-client does not export the types needed to implement an `Auth` server.
    let router = router.route("/etcdserverpb.Auth/{method}", any(handle_auth));
    guard::guarded(router, node)
}

async fn handle_auth(request: axum::extract::Request) -> axum::response::Response {
    let path = request.uri().path();
    auth_error(path.rsplit('/').next().unwrap_or(path)).into_http()
}

/// Returns the error for an `Auth` method, given its gRPC or JSON gateway name. `Authenticate`
/// fails as it does with authentication disabled; all other methods are unimplemented.
pub(crate) fn auth_error(method: &str) -> Status {
    match method {
        "Authenticate" | "authenticate" => EtcdError::AuthNotEnabled.status(),
        _ => Status::unimplemented(format!(
            "the etcd emulator does not support users and roles: {method}"
        )),
    }
}
