//! The application of two reference systems. In the Compose system, `GET /data` returns the
//! instance name and the database's address and time. In the Kubernetes system, `GET /users` counts
//! the rows of the `users` table, and `POST /users` inserts one on the primary. `GET /health` and
//! `GET /ready` are the liveness and readiness probes. All routes are always enabled, and the other
//! differences between the systems are settings.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | configuration from the environment |
//! | `app` | HTTP routes and handlers |
//! | `database` | runs SQL on one connection per request |
//! | `readiness` | the readiness check |
//!
//! Out of scope: connection pooling. The original opens a connection per request, and the scenarios
//! test that behaviour.

mod app;
pub mod config;
mod database;
mod readiness;

use std::time::Duration;

use squall_host::net::ListenError;
use squall_host::serve::Http;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};

pub use config::Config;

/// Loads the program with a [`Config`] read from the environment.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::server(config.listen, config, run))
}

/// Serves until shutdown is requested, the shutdown delay has elapsed and in-flight requests have
/// finished.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), ListenError> {
    let listener = host.net.listen(config.listen)?;
    let mut limits = Http {
        connections_max: config.connections_max,
        delay: config.shutdown_delay,
        ..Http::default()
    };
    if host.injected_bugs.has("users-api/cuts-off-at-stop") {
        limits.grace = Duration::ZERO;
    }
    let router = app::router(config, host, shutdown.clone());
    limits.serve(listener, router, shutdown).await;
    Ok(())
}
