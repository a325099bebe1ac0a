//! Patroni emulator: manages one member of a PostgreSQL cluster and elects a single leader through
//! etcd. It also runs as an agent on real machines.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | parses `patroni.yml` and `PATRONI_*` variables |
//! | [`dynamic`] | the dynamic configuration, stored in etcd |
//! | [`cluster`] | the cluster's DCS keys, in Patroni's layout |
//! | [`dcs`] | the etcd client: reads a [`cluster::ClusterSnapshot`] and renews the leader key |
//! | [`postgres`] | controls one PostgreSQL through its command line tools and SQL |
//! | [`ha`] | the HA loop |
//! | [`view`] | the loop's latest state, and the request queue to it |
//! | [`api`] | the REST API |
//! | [`enums`] | Patroni's names for states, roles and events |
//! | [`peer`] | the client for other members' REST APIs |
//!
//! The same code controls real PostgreSQL 15 and the PostgreSQL emulator. Both provide `initdb`,
//! `pg_ctl`, `pg_basebackup`, `pg_rewind` and `pg_controldata` (through [`squall_host::command`]),
//! and accept the same SQL.
//!
//! Where the code cites Patroni's documentation or `ha.py`, it follows Patroni 3.0 (Debian 12).
//!
//! Out of scope: DCS backends other than etcd, Citus, standby clusters, custom bootstrap methods,
//! watchdog devices, TLS.
//!
//! # Simplified
//!
//! - There is no watchdog device, so a leader that is paused and resumed may accept writes until it
//!   next checks its clock.
//! - Callbacks run only if Squall's built-in shell supports them. Script files do not run.
//! - DCS backends other than etcd are rejected.

pub mod api;
pub mod cluster;
pub mod config;
pub mod dcs;
pub mod dynamic;
pub mod enums;
pub mod ha;
pub mod log;
pub mod peer;
pub mod postgres;
pub mod view;

use squall_host::launch::BoxError;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};

pub use config::Config;

use crate::ha::PatroniAgent;

/// Parses the arguments, the environment and `patroni.yml`. See [`Config`].
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::new(config.facts.clone(), move |host, shutdown| {
        run(config.clone(), host, shutdown)
    }))
}

/// Runs the HA loop and the REST API until shutdown is requested. Then stops PostgreSQL and
/// releases the leader key if this member holds it.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), BoxError> {
    let listener = host.net.listen(config.restapi.listen)?;
    let (agent, requests) = PatroniAgent::new(config, host);
    let api = api::serve(agent.clone(), listener, shutdown.clone());
    // The API port stays open until the HA loop has ended.
    tokio::select! {
        ended = ha::run(&agent, requests, shutdown) => ended,
        () = api => Ok(()),
    }
}
