//! HAProxy emulator: a TCP and HTTP/1 proxy that reads `haproxy.cfg`.
//!
//! Log lines, statistics, timing and server selection order match HAProxy 2.6; `differential/`
//! compares the two. Unsupported features are rejected with an error that names them.
//!
//! Out of scope: TLS, HTTP/2, conditional rules, stick tables, the command socket, reloading.
//!
//! | module | purpose |
//! |---|---|
//! | `launch` | command line parsing and program loading |
//! | `syntax`, `config` | the `haproxy.cfg` parser |
//! | `run` | startup and graceful stop |
//! | `listener`, `frontend` | accept loops and session limits |
//! | `session`, `http` | a `mode tcp` or `mode http` client, from accept to log line |
//! | `accounting` | per-session updates of the counters |
//! | `connect` | server connections: queues, retries, redispatch |
//! | `relay` | bidirectional copying until EOF or timeout |
//! | `backend`, `server`, `health` | servers with their limits, queues and health state |
//! | `balance` | load balancing algorithms |
//! | `check` | health checks |
//! | `resolve` | server name resolution, at startup and at run time |
//! | `stats` | the statistics page, as HTML and CSV |
//! | `log`, `clock`, `termination`, `counters` | log lines, dates, termination states and counters |
//!
//! # Simplified
//!
//! - The emulator is single-threaded. `nbthread` has no effect, and `maxconn` is not derived from
//!   available memory.
//! - There is no TLS and there are no ACLs, so their cost and routing decisions are not modelled.
//! - The configuration is read once. There is no reload, and so no old process that drains its
//!   connections.

mod accounting;
mod backend;
mod balance;
mod check;
mod clock;
mod config;
mod connect;
mod counters;
mod error;
mod frontend;
mod health;
mod http;
mod launch;
mod listener;
mod log;
mod relay;
mod resolve;
mod run;
mod server;
mod session;
mod stats;
mod syntax;
mod termination;
#[cfg(test)]
mod testing;

use squall_host::diagnostic::Diagnostics;
use squall_host::{Host, ProcessSpec, Program, Shutdown};

pub use config::{Config, supported};
pub use error::Error;

/// Parses the `haproxy` command line and configuration files. Each diagnostic includes its file and
/// line.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    launch::load(launch)
}

/// Runs the proxy until shutdown is requested and all sessions have ended, or `hard-stop-after`
/// expires.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), Error> {
    run::run(config, host, shutdown).await
}
