//! A replicated note store. The primary appends each note to its log, sends it to a backup, and
//! acknowledges it once both have it on disk. A backup is the same service with no backup
//! configured.
//!
//! | request | response |
//! |---|---|
//! | `PUT /notes/ID` with a text | 201 if the note is durable; 503 if it may be lost |
//! | `GET /notes` | all notes as JSON, `{"ID": "text"}` |
//!
//! | module | purpose |
//! |---|---|
//! | `config` | configuration from environment variables |
//! | `log` | the on-disk log, one line per note |
//! | `client` | the HTTP client, also used by the primary |
//!
//! The service gets its sockets and disk from [`squall_host::Host`] and does not depend on the
//! simulator. Out of scope: failover, and resynchronizing a backup after an outage.

mod client;
mod config;
mod log;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use tokio::sync::Mutex;

pub use client::Client;
pub use config::{Acknowledge, Config};
use log::Log;

pub type Notes = BTreeMap<String, String>;

/// Creates the program from its environment variables, for simulations that load a Compose file.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(&launch.env)?;
    Ok(Program::new(ProgramInfo::default(), move |host, shutdown| {
        run(config.clone(), host, shutdown)
    }))
}

/// Serves requests until shutdown is requested.
pub async fn run(config: Config, host: Host, shutdown: Shutdown) -> io::Result<()> {
    let (log, notes) = Log::open(host.disk.clone(), &config.log).await?;
    let backup = config.backup.as_deref();
    let app = App {
        notes: Mutex::new(notes),
        log,
        backup: backup.map(|address| Client::new(&host, address)),
        acknowledge: config.acknowledge,
    };
    let routes = Router::new()
        .route("/notes", get(read))
        .route("/notes/{id}", put(write))
        .with_state(Arc::new(app));
    let listener = host.net.listen(config.listen)?;
    axum::serve(listener, routes)
        .with_graceful_shutdown(async move { shutdown.requested().await })
        .await
}

struct App {
    notes: Mutex<Notes>,
    log: Log,
    backup: Option<Client>,
    acknowledge: Acknowledge,
}

async fn read(State(app): State<Arc<App>>) -> Json<Notes> {
    Json(app.notes.lock().await.clone())
}

async fn write(State(app): State<Arc<App>>, Path(id): Path<String>, text: String) -> StatusCode {
    // Hold the lock throughout, so that the log and the backup receive notes in the same order.
    let mut notes = app.notes.lock().await;
    notes.insert(id.clone(), text.clone());
    if app.acknowledge == Acknowledge::Early {
        let app = app.clone();
        tokio::spawn(async move { app.persist(&id, &text).await });
        return StatusCode::CREATED;
    }
    match app.persist(&id, &text).await {
        Ok(()) => StatusCode::CREATED,
        // The write may or may not have been applied, so the client must retry.
        Err(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}

impl App {
    /// Writes a note durably to the local log and to the backup.
    async fn persist(&self, id: &str, text: &str) -> io::Result<()> {
        self.log.append(id, text).await?;
        match &self.backup {
            Some(backup) => backup.put(id, text).await.map_err(io::Error::other),
            None => Ok(()),
        }
    }
}
