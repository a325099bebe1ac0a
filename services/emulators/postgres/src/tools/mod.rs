//! PostgreSQL's command-line tools, for agents that manage a server through them. Their effects on
//! the data directory, their output and their exit status match PostgreSQL 15.
//!
//! | module | purpose |
//! |---|---|
//! | [`initdb`] | creates a data directory |
//! | [`pg_ctl`] | start, stop, promote, reload and status of a background server |
//! | [`single`] | `postgres --single`: recovers a data directory and exits |
//! | [`basebackup`] | `pg_basebackup` |
//! | [`rewind`] | `pg_rewind` |
//! | [`controldata`] | `pg_controldata` |
//! | [`pid_file`] | `postmaster.pid` |
//!
//! Callers parse the command lines. Out of scope: tablespaces, WAL archiving, smart shutdown, and
//! the log file of `pg_ctl -l` (the server logs to the host's output).

pub mod basebackup;
pub mod controldata;
pub mod initdb;
pub mod pg_ctl;
pub mod pid_file;
pub mod rewind;
pub mod single;

use std::collections::BTreeMap;

use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_host::disk::Disk;
use squall_host::launch::BoxError;
pub use squall_postgres_sql::script::statements;
use squall_postgres_store::wal::control::{VERSION_FILE, read_file};
use squall_postgres_store::wal::log::LogError;

use crate::error::Error;

/// Number of files in a new cluster (counted on PostgreSQL 15.18). `initdb`, `pg_basebackup` and
/// `pg_rewind` fsync each of them at the end (src/common/file_utils.c, `fsync_pgdata`), which
/// dominates their run time. The emulator uses few files but issues the same number of fsyncs.
const FILES: u32 = 966;
/// Fsyncs per batch. Other users of the disk can run between batches.
const FILES_AT_ONCE: u32 = 42;

/// One invocation of a tool: its host, environment and output so far.
struct ToolRun<'a> {
    host: &'a Host,
    env: &'a BTreeMap<String, String>,
    printed: CommandOutput,
}

impl<'a> ToolRun<'a> {
    fn new(host: &'a Host, env: &'a BTreeMap<String, String>) -> Self {
        Self { host, env, printed: CommandOutput::default() }
    }

    fn out(&mut self, text: &str) {
        self.printed.stdout.push_str(text);
    }

    fn err(&mut self, line: &str) {
        self.printed.stderr.push_str(line);
        self.printed.stderr.push('\n');
    }

    /// Returns the tool's output and exit status. An error is printed with the prefix `name` and
    /// gives status 1.
    fn end(mut self, name: &str, done: Result<i32, BoxError>) -> CommandOutput {
        let status = done.unwrap_or_else(|output| {
            self.err(&format!("{name}: {output}"));
            1
        });
        CommandOutput { status, ..self.printed }
    }

    /// Returns the data directory from `-D` or `PGDATA`, without a trailing slash.
    fn directory(&self, data: Option<&String>) -> Option<String> {
        let data = data.or_else(|| self.env.get("PGDATA"));
        data.map(|data| directory(data))
    }
}

/// Returns true if a data directory and its standard subdirectories contain no files.
async fn is_empty(disk: &Disk, data: &str) -> bool {
    for directory in ["", "/base", "/global", "/pg_wal"] {
        let names = disk.list(&format!("{data}{directory}")).await;
        if names.is_ok_and(|names| !names.is_empty()) {
            return false;
        }
    }
    true
}

/// Returns true if the directory contains a database cluster.
async fn is_cluster(disk: &Disk, data: &str) -> bool {
    let version = read_file(disk, &format!("{data}/{VERSION_FILE}")).await;
    version.is_ok_and(|found| found.is_some())
}

/// Emulates `fsync_pgdata`, with as many fsyncs as the real one.
pub async fn sync_all(disk: &Disk, data: &str) -> Result<(), Error> {
    let version = format!("{data}/{VERSION_FILE}");
    for _ in 0..FILES / FILES_AT_ONCE {
        let synced = disk.sync_repeatedly(&version, FILES_AT_ONCE).await;
        synced.map_err(|source| LogError::new("fsync", &version, source))?;
    }
    Ok(())
}

/// Strips trailing slashes from a directory path.
fn directory(path: &str) -> String {
    match path.trim_end_matches('/') {
        "" => "/".to_owned(),
        path => path.to_owned(),
    }
}
