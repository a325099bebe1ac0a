//! Controls one PostgreSQL server, real or emulated, through its command line tools and SQL.
//!
//! This module has no etcd access and makes no HA decisions. Server output goes to `DATA.log`, next
//! to the data directory. A `DATA.incomplete` file marks a data directory that is still being
//! created.

mod bootstrap;
mod callbacks;
mod commands;
pub(crate) mod conf;
mod copy;
mod files;
mod history;
mod lsn;
mod rewind;
mod server;
mod slots;
mod sql;
mod status;
mod timeline_id;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_host::Host;

use crate::config::{Config, Event};
use crate::dynamic::DynamicConfig;
use crate::log::PatroniLog;

pub use history::TimelineEnd;
pub use slots::slot_name;

/// An error from a PostgreSQL operation.
#[derive(Debug, thiserror::Error)]
pub enum PostgresError {
    /// A command failed, timed out or could not be started.
    #[error("{0}")]
    Command(String),
    /// The server was unreachable or timed out.
    #[error("PostgreSQL is not responding: {0}")]
    Unresponsive(String),
    /// The server returned an SQL error.
    #[error("PostgreSQL: {0}")]
    Sql(String),
    #[error("{0}")]
    Disk(String),
    /// The server or a command returned unexpected output.
    #[error("{0}")]
    Unexpected(String),
}

/// The relevant fields of `pg_controldata` output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlData {
    pub system_id: String,
    /// "Database cluster state": `shut down`, `in production`, `in archive recovery`, …
    pub state: String,
    /// The "Latest checkpoint's TimeLineID" field.
    pub timeline: u32,
    pub checkpoint: u64,
    /// The "Minimum recovery ending location" field.
    pub min_recovery_end: u64,
    /// The "Min recovery ending loc's timeline" field.
    pub min_recovery_timeline: u32,
    /// True if data checksums or `wal_log_hints` are enabled, as pg_rewind requires.
    pub can_rewind: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PostgresStatus {
    /// True if `pg_is_in_recovery()` is false.
    pub is_primary: bool,
    /// The timeline that the server writes or receives.
    pub timeline: u32,
    /// Current LSN in bytes: `pg_current_wal_lsn()` on a primary, or the greater of received and
    /// replayed on a standby.
    pub location: u64,
    /// A standby's received LSN, in bytes.
    pub received: u64,
    pub replayed: u64,
    pub replay_paused: bool,
    /// Status of a standby's WAL receiver, such as `streaming`, if one is running.
    pub receiver: Option<String>,
    /// The current `primary_conninfo`, without the password.
    pub primary_conninfo: String,
    pub version: u32,
    /// `pg_postmaster_start_time()` in Patroni's format.
    pub started: String,
    /// Timestamp of the last replayed transaction.
    pub replayed_time: Option<String>,
    /// The rows of `pg_stat_replication`.
    pub replication: Vec<ReplicationRow>,
    /// The current value of `synchronous_standby_names`.
    pub synchronous_standby_names: String,
}

/// A row of `pg_stat_replication`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicationRow {
    /// The standby's `application_name`, which is its member name.
    pub application_name: String,
    pub client_addr: String,
    pub usename: String,
    pub state: String,
    pub sync_state: String,
    pub sync_priority: i32,
    /// `flush_lsn`, in bytes.
    pub flush: u64,
    /// `replay_lsn`, in bytes.
    pub replay: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberServer {
    pub name: String,
    pub host: String,
    pub port: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopMode {
    /// Terminates sessions, then flushes WAL and sends it to standbys.
    Fast,
    Immediate,
}

/// The settings that the agent writes to the data directory's `postgresql.conf`.
#[derive(Clone, Debug, PartialEq)]
pub struct ServerSettings {
    pub dynamic: DynamicConfig,
    /// The value of `synchronous_standby_names`. `None` means empty.
    pub synchronous_standby_names: Option<String>,
    /// The member to replicate from, which sets `primary_conninfo` and `standby.signal`.
    pub follow: Option<MemberServer>,
    /// True to start as a standby even without an upstream, with only `standby.signal`.
    pub standby: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartOutcome {
    Ready,
    Recovering,
}

/// A PostgreSQL server managed by the agent. Its operations are implemented in the submodules.
pub struct ManagedPostgres {
    host: Host,
    config: Arc<Config>,
    log: PatroniLog,
    sql: sql::SqlConnection,
    callbacks: callbacks::CallbackRunner,
    /// True if the configuration files have changed since the server last loaded them.
    needs_reload: AtomicBool,
}

impl ManagedPostgres {
    /// Creates a handle for the PostgreSQL server in `config`.
    pub fn new(host: &Host, config: Arc<Config>, log: PatroniLog) -> Self {
        let superuser = config.postgresql.authentication.superuser.clone();
        Self {
            sql: sql::SqlConnection::new(host.net.clone(), local_server(&config), superuser),
            callbacks: callbacks::CallbackRunner::new(host, &config, &log),
            host: host.clone(),
            config,
            log,
            needs_reload: AtomicBool::new(false),
        }
    }

    /// Runs a callback in the background, killing the previous one if it is still running.
    pub fn run_callback(&self, event: Event, role: &str) {
        self.callbacks.call(event, role);
    }
}

/// Returns an address at which the agent can reach its own server.
fn local_server(config: &Config) -> MemberServer {
    let listen = config.postgresql.listen.first;
    let host = match (listen.ip().is_unspecified(), listen.is_ipv4()) {
        (true, true) => "127.0.0.1".to_owned(),
        (true, false) => "::1".to_owned(),
        (false, _) => listen.ip().to_string(),
    };
    MemberServer { name: config.name.clone(), host, port: listen.port() }
}
