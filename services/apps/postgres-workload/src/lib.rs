//! Writes directly to every member of a PostgreSQL group, bypassing any proxy, and logs each
//! acknowledged write as a JSON line. Invariants use these lines to check for a single primary,
//! durability of acknowledged writes and the amount of data loss.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | configuration from the environment |
//! | `line` | the JSON log format |
//! | `app` | shared state: clock, output, row numbers, counters |
//! | `session` | a connection to one member; classifies insert outcomes |
//! | `writer` | writes to one member at a fixed rate |
//! | `read_back` | the final read |
//! | `api` | HTTP routes |
//!
//! Each member has its own writer, so a commit blocked on a synchronous standby does not delay
//! writes to other members. A write with an indeterminate outcome is never retried.
//!
//! Out of scope: checking the history (see the `postgres/` invariants), reads before the final one, connection
//! pooling.

mod api;
mod app;
pub mod config;
mod line;
mod read_back;
mod session;
mod writer;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::future::join_all;
use squall_host::launch::BoxError;
use squall_host::serve::Http;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, Shutdown};

pub use config::Config;

use crate::app::PostgresWorkload;
use crate::writer::MemberWriter;

/// Loads the program with a [`Config`] read from the environment.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    Ok(Program::server(config.listen, config, run))
}

/// Writes until `POST /stop`, the configured duration or `shutdown`. Then reads all rows back and
/// serves HTTP until `shutdown`.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> Result<(), BoxError> {
    let listener = host.net.listen(config.listen)?;
    let duration = config.duration;
    let app = Arc::new(PostgresWorkload::new(config, host));
    let (stop, stopping) = Shutdown::new();
    let limits = Http { connections_max: 64, ..Http::default() };
    let serving = limits.serve(listener, api::router(&app, stop.clone()), shutdown.clone());
    let reported = stop.request_with(&shutdown, duration);
    let course = async {
        app.log_start();
        let members = 0..app.config.members.len();
        let mut writers: Vec<MemberWriter<'_>> =
            members.map(|place| MemberWriter::new(&app, place)).collect();
        join_all(writers.iter_mut().map(|writer| writer.run(&stopping))).await;
        read_back::run(&app, &mut writers).await;
        app.finished.store(true, Ordering::Relaxed);
    };
    tokio::join!(serving, reported, course);
    Ok(())
}
