//! The REST API's data sources: PostgreSQL, etcd and the other members.
//!
//! They sit behind a trait so that tests can make them respond late, incorrectly or never.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt, Shared, WeakShared};
use squall_host::Mutex;

use crate::cluster::{ClusterSnapshot, FailoverRequest};
use crate::dcs;
use crate::dynamic::DynamicConfig;
use crate::ha::PatroniAgent;
use crate::peer::{PeerRequest, PeerResponse};
use crate::postgres::PostgresStatus;

/// Timeout for a PostgreSQL status query, close to the 2-3s health check timeout of load balancers.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for fetching another member's status (Patroni's `fetch_node_status`).
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// The operations that the REST API depends on.
pub(super) trait ApiBackend: Send + Sync + 'static {
    /// Queries PostgreSQL's status. Returns `None` if it does not respond.
    fn status(self: Arc<Self>) -> StatusFuture;
    fn cluster(&self) -> BoxFuture<'_, Result<ClusterSnapshot, dcs::DcsError>>;
    /// Writes the dynamic configuration if its key is still at `revision`.
    fn set_config(&self, config: DynamicConfig, revision: i64) -> WriteFuture<'_>;
    /// Writes or clears the switchover request if its key is still at `revision` (0:
    /// unconditionally).
    fn set_failover(&self, failover: Option<FailoverRequest>, revision: i64) -> WriteFuture<'_>;
    /// Fetches another member's status. Returns `None` if it does not respond.
    fn peer<'a>(&'a self, api_url: &str) -> BoxFuture<'a, Option<PeerResponse>>;
}

type WriteFuture<'a> = BoxFuture<'a, Result<(), dcs::DcsError>>;

impl ApiBackend for PatroniAgent {
    fn status(self: Arc<Self>) -> StatusFuture {
        Box::pin(async move {
            let looking = self.postgres.status(STATUS_TIMEOUT);
            let looked = tokio::time::timeout(STATUS_TIMEOUT, looking).await;
            looked.ok()?.ok().map(Arc::new)
        })
    }

    fn cluster(&self) -> BoxFuture<'_, Result<ClusterSnapshot, dcs::DcsError>> {
        Box::pin(self.dcs.cluster())
    }

    fn set_config(&self, config: DynamicConfig, revision: i64) -> WriteFuture<'_> {
        Box::pin(async move { self.dcs.set_config(&config, revision).await })
    }

    fn set_failover(&self, failover: Option<FailoverRequest>, revision: i64) -> WriteFuture<'_> {
        Box::pin(async move { self.dcs.set_failover(failover.as_ref(), revision).await })
    }

    fn peer<'a>(&'a self, api_url: &str) -> BoxFuture<'a, Option<PeerResponse>> {
        let question = PeerRequest::get(api_url);
        Box::pin(async move { question.send(&self.host.net, PEER_TIMEOUT).await.ok() })
    }
}

type StatusFuture = BoxFuture<'static, Option<Arc<PostgresStatus>>>;

/// Coalesces concurrent PostgreSQL status queries into one.
#[derive(Default)]
pub(super) struct SharedStatusQuery(Mutex<Option<WeakShared<StatusFuture>>>);

impl SharedStatusQuery {
    /// Joins the status query in progress or starts one. Yields `None` if PostgreSQL does not
    /// respond. Cancel safe: other waiters continue to drive the query.
    pub(super) fn join_or_start(&self, behind: &Arc<dyn ApiBackend>) -> Shared<StatusFuture> {
        let mut going_on = self.0.lock();
        let current = going_on.as_ref().and_then(WeakShared::upgrade);
        if let Some(look) = current.filter(|look| look.peek().is_none()) {
            return look;
        }
        let look = behind.clone().status().shared();
        *going_on = look.downgrade();
        look
    }
}
