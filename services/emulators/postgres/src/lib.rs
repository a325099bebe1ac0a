//! A PostgreSQL 15 emulator: the wire protocol on top of an embedded SQL engine.
//!
//! Services and their drivers should see no difference in SQLSTATEs, transaction states, lock
//! waits, or the effects of a shutdown or kill. It is not a general-purpose database. Unsupported
//! features fail with 0A000 and a message that names them; they are never silently skipped.
//!
//! Two lower-level crates do not depend on the server: [`squall_postgres_sql`] (in `sql`)
//! implements the SQL dialect, and [`squall_postgres_store`] (in `store`) the databases and the
//! WAL. This crate is the server:
//!
//! | module | purpose |
//! |---|---|
//! | [`config`], [`hba`] | the official image's arguments, environment and files |
//! | [`conf`], [`live`] | configuration files, and the active parameter values |
//! | [`first_start`] | the images' entrypoint scripts, mainly for an empty data directory |
//! | [`postmaster`] | the accept loop, reload, shutdown |
//! | [`server`], [`registry`] | databases and roles; backends and their signals |
//! | [`session`] | one backend: startup, both query protocols, transactions |
//! | [`wire`], [`frame`] | message I/O, with limits and validation before `pgwire` decodes |
//! | [`recovery`], [`checkpoint`] | startup, WAL replay and checkpoints |
//! | [`replication`] | standbys: streaming, synchronous commit, promotion |
//! | [`tools`] | `initdb`, `pg_ctl`, `pg_basebackup`, `pg_rewind`, `pg_controldata` |
//!
//! # Simplified
//!
//! - The SQL engine is in-memory SQLite. Query time does not grow with table size, and there are no
//!   planner regressions.
//! - Vacuum, bloat, transaction ID wraparound and per-connection memory exhaustion do not occur.
//! - User-defined functions, triggers, types and most extensions are unsupported. If an init script
//!   creates one, Squall reports an error. A client request that needs one fails,
//!   and the run is inconclusive. The same applies to SQL that the emulator cannot parse.
//! - Table privileges are not checked.
//! - A day in an interval is 24 hours, so `36 hours` prints as `1 day 12:00:00`. Intervals with
//!   months are rejected.
//! - Text sorts by code point, as in the Alpine images. The Debian images use dictionary order.

pub mod checkpoint;
pub mod conf;
pub mod config;
pub mod error;
pub mod first_start;
pub mod frame;
pub mod hba;
pub mod live;
pub mod postmaster;
pub mod recovery;
pub mod registry;
pub mod replication;
pub mod server;
pub mod session;
pub mod tools;
pub mod wire;

pub use config::Config;
pub use error::Error;
pub use first_start::run;
use squall_host::{Diagnostics, ProcessSpec, Program};

/// Loads the emulator from its arguments, environment and files. The error lists all problems
/// found.
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let (config, facts) = config::load(launch)?;
    Ok(Program::new(facts, move |host, shutdown| run(config.clone(), host, shutdown)))
}
