//! HTTP API for cities and forecasts, backed by a PostgreSQL cluster. Writes go to the leader and
//! reads to replicas. Without a database, the API keeps running and responds from a cache or with
//! 503.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`], [`connection_string`] | configuration from the environment |
//! | `api`, `body`, `answer` | routes, request bodies, responses |
//! | `request` | reads and writes as values |
//! | `reads`, `cache` | reads from a replica, then the leader, then the cache |
//! | `writes`, `idempotency` | writes to the leader; idempotency keys make retries safe |
//! | `query`, `change`, `tables` | SQL for reads, writes and the schema |
//! | `database` | queue, circuit breaker and pool for one database endpoint |
//! | `pool`, `connection` | connection pool; one connection with deadlines |
//! | `failure` | statement failures, and whether a failed write may have been applied |
//! | `unbounded` | `crash` mode: like the original, runs out of memory without a database |
//! | `metrics` | Prometheus metrics |
//!
//! The status gives the outcome of a write: 200 means applied; 400, 404, 422 and 503 mean not
//! applied; 500 and 504 mean indeterminate, which the body also states.
//!
//! Out of scope: leader discovery (the proxy does that) and deletion (the original has none
//! either).

mod answer;
mod api;
mod body;
mod cache;
mod change;
pub mod config;
mod connection;
pub mod connection_string;
mod database;
mod failure;
mod idempotency;
mod metrics;
mod pool;
mod query;
mod reads;
mod request;
mod tables;
mod unbounded;
mod writes;

use std::sync::Arc;

use squall_host::net::ListenError;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};
use squall_resilient::Deadline;
use tokio::sync::Notify;
use tokio::task::JoinSet;

pub use config::Config;
pub use unbounded::OutOfMemory;

use crate::cache::ResponseCache;
use crate::database::GuardedDatabase;
use crate::metrics::WeatherMetrics;
use crate::reads::WeatherReads;
use crate::tables::SchemaMaintainer;
use crate::unbounded::UnboundedRequests;
use crate::writes::WeatherWrites;

/// An error that terminates the service.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The modelled memory limit was exceeded. Only in `crash` mode.
    #[error(transparent)]
    OutOfMemory(#[from] OutOfMemory),
}

/// Loads the service from its environment variables; see [`Config`].
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::server(config.listen, config, run))
}

/// Serves until shutdown is requested and in-flight requests finish or the grace period expires.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), Error> {
    let listener = host.net.listen(config.listen)?;
    let http = config.http;
    let database =
        |name, target| Arc::new(GuardedDatabase::new(name, &host, target, config.limits));
    let target = config.replica.as_ref().unwrap_or(&config.leader);
    let replica = database("replica", target.clone());
    let leader = database("leader", config.leader.clone());
    let missing = Arc::new(Notify::new());
    let unbounded =
        config.crash_memory_max.map(|limit| UnboundedRequests::new(&config, &host, limit));
    let memory = unbounded.as_ref().map(UnboundedRequests::memory);

    let mut tasks = JoinSet::new(); // the tasks are aborted on return
    let tables = SchemaMaintainer::new(&config, leader.clone(), missing.clone(), host.out.clone());
    tasks.spawn(tables.run());

    let router = api::router(api::WeatherService {
        reads: WeatherReads {
            replica: replica.clone(),
            leader: config.replica.is_some().then(|| leader.clone()),
            cache: ResponseCache::new(
                config.cache_entries_max,
                config.cache_bytes_max,
                config.stale_max,
            ),
            is_n_plus_1: config.is_n_plus_1,
            missing: missing.clone(),
        },
        writes: WeatherWrites { leader: leader.clone(), missing },
        unbounded,
        databases: vec![leader.clone(), replica.clone()],
        metrics: WeatherMetrics::default(),
        request_timeout: config.request_timeout,
        body_bytes_max: config.body_bytes_max,
        show_details: config.show_details,
        shutdown: shutdown.clone(),
    });
    let exhausted = async {
        match &memory {
            Some(memory) => memory.exhausted().await,
            None => std::future::pending().await,
        }
    };
    let end = tokio::select! {
        end = http.serve(listener, router, shutdown) => Deadline::from(end),
        out = exhausted => return Err(out.into()),
    };
    tasks.shutdown().await;
    // Also wait for in-flight writes whose clients have disconnected.
    futures::future::join(leader.close(end), replica.close(end)).await;
    Ok(())
}
