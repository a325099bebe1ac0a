//! nginx emulator: an HTTP/1.1 reverse proxy that reads `nginx.conf`.
//!
//! The entry points are [`load`], which parses a configuration and reports all its errors, and
//! [`run`].
//!
//! | module | purpose |
//! |---|---|
//! | [`syntax`] | parses `nginx.conf` into a directive tree |
//! | `config` | the typed configuration and nginx's command line |
//! | `template`, `variables`, `evaluate` | parsing and evaluation of text with variables |
//! | `server`, `connection` | listeners and client connections |
//! | `head`, `handle`, `phases`, `router`, `reply` | request processing |
//! | `request`, `access_log` | per-request state and its log line |
//! | `proxy` | `proxy_pass` and `proxy_next_upstream` |
//! | `balance`, `upstream` | load balancing and peer state |
//! | `relay` | streams an upstream response or tunnel to the client |
//! | `resolver` | runtime name resolution |
//! | `static_files`, `conditions`, `stub_status` | the other content handlers |
//!
//! Out of scope: TLS, HTTP/2, caching, body rewriting, multiple worker processes, reload.
//! Unsupported directives are rejected by name, never silently skipped. Directives that only tune
//! real nginx are reported as ignored in [`squall_host::ProgramInfo`].
//!
//! # Simplified
//!
//! - One process emulates all workers, so peer failures are counted globally, as with a `zone`.
//! - Memory and file descriptors are unlimited; `worker_connections` is enforced.
//! - There is no TLS, cache or rate limiting, so their cost and failures are not modelled.
//! - The configuration is read once. SIGHUP makes a run inconclusive, and `nginx -s reload` is
//!   rejected.
//! - `X-Accel-Redirect`, `X-Accel-Limit-Rate` and `X-Accel-Charset` make a run inconclusive.

mod access_log;
mod app;
mod balance;
mod client_body;
mod clock;
mod conditions;
mod config;
mod connection;
mod errno;
mod error;
mod evaluate;
mod handle;
mod head;
mod phases;
mod proxy;
mod random;
mod relay;
mod reply;
mod request;
mod resolver;
mod router;
mod server;
mod static_files;
mod stub_status;
pub mod syntax;
mod template;
mod upstream;
mod uri;
mod variables;

use squall_host::launch::chain;
use squall_host::{Diagnostics, ProcessSpec, Program};

use config::arguments::Arguments;

pub use config::{Config, supported};
pub use error::Error;
pub use server::run;

/// Hint printed when nginx daemonizes, which often makes its container exit. Real nginx prints no
/// hint.
const IN_BACKGROUND: &str = "nginx is in the background now, so a container with no other process exits. Use `nginx -g 'daemon off;'`";

/// Parses the command line (`-c FILE`, `-g DIRECTIVES`, `-p PREFIX`, `-t`) and the configuration
/// files as nginx does. The default file is `/etc/nginx/nginx.conf`. On failure, returns every
/// error with its location.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let (config, facts, arguments) = config::arguments::read(launch)?;
    let Arguments { test: is_test, is_daemon, .. } = arguments;
    Ok(Program::new(facts, move |host, shutdown| {
        let config = config.clone();
        async move {
            if is_test {
                host.out.line("configuration file test is successful");
                return Ok(());
            }
            if !is_daemon {
                return run(config, host, shutdown).await;
            }
            host.out.line(IN_BACKGROUND);
            tokio::spawn(async move {
                let out = host.out.clone();
                if let Err(error) = run(config, host, shutdown).await {
                    out.line(&chain(&error));
                }
            });
            Ok(())
        }
    }))
}
