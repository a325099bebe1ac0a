//! A highly available HTTP counter stored in etcd, with four increment modes.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | flags and environment variables |
//! | `api` | HTTP routes |
//! | `increment` | common interface to the four modes |
//! | `store`, `value` | the etcd key and at-most-once transactions on it |
//! | `cas` | mode `cas`: one compare-and-set per request |
//! | `worker`, `queue` | modes `coalesced` and `lock`: a queue served by one transaction at a time |
//! | `lock`, `mutex` | etcd's mutex, held during the write |
//! | `early` | mode `lock-early-release`: the original behaviour, which loses increments |
//! | `reads` | linearizable reads shared by concurrent requests |
//! | `metrics` | Prometheus metrics |
//!
//! Out of scope: multiple counters.

mod api;
mod cas;
pub mod config;
mod early;
mod error;
mod increment;
mod lock;
mod metrics;
mod mutex;
mod queue;
mod reads;
mod store;
mod value;
mod worker;

use std::sync::Arc;

use squall_etcd_client::EtcdClient;
use squall_host::net::ListenError;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};
use squall_resilient::{Deadline, LoadShedder, RandomGenerator};
use tokio::task::JoinSet;

pub use config::Config;

use crate::increment::IncrementStrategy;
use crate::metrics::CounterMetrics;
use crate::reads::CounterReads;
use crate::store::CounterStore;

/// Loads the program from its flags and environment; see [`Config`].
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::server(config.listen, config, run))
}

/// Serves until shutdown, then until in-flight requests finish or the grace period expires.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), ListenError> {
    let listener = host.net.listen(config.listen)?;
    let http = config.http;
    let tidy_timeout = config.etcd_timeout;
    let metrics = Arc::new(CounterMetrics::default());
    let shed = LoadShedder::new(config.in_flight_max);
    let mut random = RandomGenerator::from_os();
    let etcd = EtcdClient::new(host.net.clone(), &config.endpoints, config.etcd_limits());
    let name = format!("{}/{}", config.namespace, config.pod);
    let store = CounterStore::new(etcd, config.etcd_timeout, &name, &mut random, metrics.clone());
    let store = Arc::new(store);
    let (increments, worker) = IncrementStrategy::new(&config, &store, random, &host.out);
    let (stop, stopped) = Shutdown::new();
    let mut tasks = JoinSet::new(); // aborted when this function returns
    if let Some(worker) = worker {
        tasks.spawn(worker.run(stopped));
    }
    let router = api::router(api::CounterService {
        config,
        reads: CounterReads::new(store.clone()),
        store: store.clone(),
        increments,
        metrics,
        shed: shed.clone(),
    });
    let deadline = Deadline::from(http.serve(listener, router, shutdown).await);
    // Also wait for increments whose clients have disconnected.
    let _ = deadline.bound(shed.drain()).await;
    stop.request();
    let last = Deadline::after(tidy_timeout);
    let _ = last.bound(tasks.join_next()).await;
    store.delete_markers(last).await;
    Ok(())
}
