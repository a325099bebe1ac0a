//! Fatal server errors.

use std::fmt::Display;

use squall_host::net::ListenError;
use squall_postgres_store::wal::log::LogError;

/// The reason that the server exited without a shutdown request.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The embedded SQL engine failed to start.
    #[error("cannot start the SQL engine: {0}")]
    Engine(String),
    /// The data directory is corrupt.
    #[error("{0}")]
    Damaged(String),
    /// A disk operation failed during startup or shutdown.
    #[error(transparent)]
    Disk(#[from] LogError),
    /// The server cannot determine what is durable or committed (PANIC).
    #[error("{0}")]
    Panic(String),
    /// A parameter or a configuration file is invalid.
    #[error("{0}")]
    Setting(String),
    /// A replica failed to take a base backup of its primary.
    #[error("pg_basebackup: error: {0}")]
    BaseCopy(String),
    /// A script in `/docker-entrypoint-initdb.d` failed. The official image also exits in this
    /// case.
    #[error("{0}")]
    InitScript(String),
}

impl Error {
    /// Creates an error for corruption at a byte offset in a file.
    pub fn damaged(file: impl Display, offset: u64, what: impl Display) -> Self {
        Self::Damaged(format!("{file}, byte {offset}: {what}"))
    }
}

impl From<rusqlite::Error> for Error {
    fn from(error: rusqlite::Error) -> Self {
        Self::Engine(error.to_string())
    }
}
