//! A generic web service that replaces a user's own. It responds to any request, reads and writes
//! its own table, and calls its dependencies. Settings that the scenario omits are inferred from
//! the system's manifests.
//!
//! | module | purpose |
//! |---|---|
//! | [`settings`] | scenario settings |
//! | `config` | effective configuration: settings plus inferred defaults |
//! | `port`, `database`, `neighbours` | inference of the port, database and dependencies |
//! | `variable`, `address` | parsing of environment variable names and server addresses |
//! | `service_links` | removal of the variables that Kubernetes injects |
//! | `protocol` | requests to Redis, MySQL, Kafka, … |
//! | `pool_policy` | default behaviour of popular connection pool libraries |
//! | `pool` | a connection pool that follows one of those policies |
//! | `work` | request processing |
//! | `web`, `grpc` | HTTP and gRPC handlers |
//!
//! # Simplified
//!
//! - The stub has none of your code: it does not reproduce your queries, locks, caches or timeouts.
//! - Its port, dependencies and connection pool are inferred from the manifests, and may be wrong.

mod address;
mod config;
mod database;
mod grpc;
mod neighbours;
mod pool;
mod pool_policy;
mod port;
mod protocol;
mod service_links;
pub mod settings;
mod variable;
mod web;
mod work;

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures::future::join_all;
use squall_host::net::ListenError;
use squall_host::serve::{Http, Http2Limits};
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use tokio::time::sleep;

pub use config::Config;

use pool::DatabasePool;
use settings::MissingDatabase;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The database was unavailable at startup, and `without_database` is `exit`.
    #[error("the database is unavailable at startup: {0}")]
    Database(String),
    /// An idle connection was lost, and the emulated pool library exits the process if that is
    /// unhandled.
    #[error(
        "the stub crashed because an idle database connection was lost, and the pool's `error` \
     event has no handler"
    )]
    Crash,
}

/// Delay between database connection attempts at startup.
const START_PAUSE: Duration = Duration::from_secs(1);

const HTTP2: Http2Limits = Http2Limits {
    streams_max: 1_024,
    ping_after: Duration::from_secs(60),
    ping_timeout: Duration::from_secs(20),
};

pub fn schema() -> serde_json::Value {
    squall_yaml::schema::<settings::StubSettings>()
}

/// Loads the stub from its settings, its environment and the system's manifests.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let launch = &ProcessSpec { env: service_links::remove(&launch.env), ..launch.clone() };
    let config = Config::read(launch)?;
    let facts = ProgramInfo {
        listens: config.listen.iter().map(|at| (*at, None)).collect(),
        connects: neighbours::connects(&launch.env),
        assumptions: config.describe_assumptions(),
        warnings: port::port_warnings(launch)
            .into_iter()
            .chain(neighbours::host_warnings(launch))
            .collect(),
        ..ProgramInfo::default()
    };
    Ok(Program::new(facts, move |host, shutdown| run(config.clone(), host, shutdown)))
}

/// Serves until shutdown is requested and in-flight requests finish.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), Error> {
    let pool = config.database.clone().map(|database| {
        DatabasePool::new(host.clone(), database, config.habits.clone(), config.create_command)
    });
    tokio::select! {
        started = start(&config, pool.as_ref(), &host) => started?,
        () = shutdown.requested() => return Ok(()),
    }
    let mut listeners = Vec::new();
    for address in &config.listen {
        listeners.push(host.net.listen(*address)?);
    }
    let limits = Http { http2: Some(HTTP2), ..Http::default() };
    let app =
        Arc::new(work::StubInstance { config, host, pool, has_table: AtomicBool::new(false) });
    let router = web::router(app.clone());
    let serving = listeners
        .into_iter()
        .map(|listener| limits.serve(listener, router.clone(), shutdown.clone()));
    let crashed = async {
        match &app.pool {
            Some(pool) => pool.crashed().await,
            None => pending().await,
        }
    };
    tokio::select! {
        _ = join_all(serving) => Ok(()),
        () = crashed => Err(Error::Crash),
    }
}

/// Runs the startup phase before listening: the startup delay and, if configured, the database
/// connection.
async fn start(config: &Config, pool: Option<&DatabasePool>, host: &Host) -> Result<(), Error> {
    sleep(config.start.duration.0).await;
    let Some(pool) = pool.filter(|_| config.start.without_database != MissingDatabase::Serve)
    else {
        return Ok(());
    };
    loop {
        let why = match pool.acquire().await {
            Ok(lease) => {
                pool.release(lease, None);
                return Ok(());
            }
            Err(failure) => failure.to_string(),
        };
        if config.start.without_database == MissingDatabase::Exit {
            return Err(Error::Database(why));
        }
        host.out.line(&format!("waiting for the database: {why}"));
        sleep(START_PAUSE).await;
    }
}
