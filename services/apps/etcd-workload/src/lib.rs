//! Exercises an etcd cluster and logs each operation and its result as a JSON line, for the
//! `etcd/…` invariants to check. The workload reads and writes a few keys through every member,
//! maintains one watch that resumes after every disconnect, and renews leases for a while before
//! letting them expire.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | environment variables |
//! | `line` | JSON log format |
//! | `app` | shared state: members, clock, output, counters |
//! | `member` | calls to one member, with timeouts and error classification |
//! | `load` | random reads and writes |
//! | `watch` | the watch on all keys |
//! | `leases` | keys that must expire with their lease |
//! | `lifecycle` | initial read, load and final read |
//! | `api` | HTTP routes |
//!
//! Each call goes to one member and is never retried, because retries hide exactly the problems
//! under test. For that reason the workload does not use `squall_etcd_client`, which fails over to
//! the next member.
//!
//! Out of scope: checking the history (see `scenarios/ha-counter/invariants`); explicit compactions and deletions.

mod api;
mod app;
pub mod config;
mod leases;
mod lifecycle;
mod line;
mod load;
mod member;
mod watch;

use std::sync::Arc;

use squall_host::launch::BoxError;
use squall_host::serve::Http;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};

pub use config::Config;

use crate::app::EtcdWorkload;

/// Loads the program from its environment; see [`Config`].
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::server(config.listen, config, run))
}

/// Runs the workload until `POST /stop`, the configured duration or `shutdown`. Then reads all keys
/// back and serves HTTP until `shutdown`.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), BoxError> {
    let listener = host.net.listen(config.listen)?;
    let duration = config.duration;
    let app = Arc::new(EtcdWorkload::new(config, &host).await?);
    let (stop, stopping) = Shutdown::new();
    let limits = Http { connections_max: 64, ..Http::default() };
    let serving = limits.serve(listener, api::router(&app, stop.clone()), shutdown.clone());
    let reported = stop.request_with(&shutdown, duration);
    tokio::join!(serving, reported, lifecycle::run(&app, &stopping));
    Ok(())
}
