//! SplitDim tracks debts between users. A transfer increases one balance and decreases another, and
//! `clear` lists the payments that settle all debts. Balances are stored in memory or in a
//! key-value store, in one of four modes. Two modes come from the original exercise and can lose
//! money, which the scenarios demonstrate.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | configuration from flags and the environment |
//! | `api`, `page` | HTTP routes; the web page |
//! | `metrics`, `log` | counters; rate-limited logging |
//! | [`transfer`], [`accounts`], `settle` | transfer requests; balances; debt settlement |
//! | `ledger` | a common interface to the four modes |
//! | `local` | mode `local`: in-memory balances |
//! | `kvstore`, `resilient`, `set_balance` | the original's two store-backed modes |
//! | `transactional`, `queue`, `batch` | the exactly-once mode: batches transfers into transactions |
//! | `client`, `store`, `reads` | the HTTP client; the store API; list and reset |
//!
//! Out of scope: user management, logins, currencies, transfer history.

pub mod accounts;
mod api;
mod batch;
mod client;
pub mod config;
mod error;
mod kvstore;
mod ledger;
mod local;
mod log;
mod metrics;
mod page;
mod queue;
mod reads;
mod resilient;
mod set_balance;
mod settle;
mod store;
mod transactional;
pub mod transfer;

use std::sync::Arc;

use squall_host::net::ListenError;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};
use squall_resilient::{Deadline, LoadShedder};
use tokio::task::JoinSet;

pub use config::Config;

use crate::ledger::BalanceLedger;
use crate::metrics::TransferMetrics;

/// Loads the program with a [`Config`] read from flags and the environment.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::server(config.listen, config, run))
}

/// Serves until shutdown is requested and in-flight requests finish or the grace period expires.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), ListenError> {
    let listener = host.net.listen(config.listen)?;
    let http = config.http;
    let metrics = Arc::new(TransferMetrics::default());
    let shed = LoadShedder::new(config.in_flight_max);
    let (ledger, worker) = BalanceLedger::new(&config, &host, &metrics);
    let mut tasks = JoinSet::new(); // aborted when this function returns
    if let Some(worker) = worker {
        tasks.spawn(worker.run());
    }
    let router = api::router(api::TransferService {
        config,
        ledger,
        metrics,
        shed: shed.clone(),
        shutdown: shutdown.clone(),
    });
    let deadline = Deadline::from(http.serve(listener, router, shutdown).await);
    // Also wait for transfers whose clients have disconnected.
    let _ = deadline.bound(shed.drain()).await;
    Ok(())
}
