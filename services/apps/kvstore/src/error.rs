//! Fatal errors of the store and its `log` subcommands.

use std::io;

use squall_host::net::ListenError;

/// A fatal error of the service or a subcommand.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The port is in use, or the address is not local.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// A disk operation failed. The last batch was not acknowledged; recovery determines whether it
    /// is durable.
    #[error("cannot {what} {path}")]
    Disk {
        /// The failed operation: `append to`, `sync`, `append to and sync`, `read`, `rename`,
        /// `remove` or `list`.
        what: &'static str,
        path: String,
        source: io::Error,
    },
    /// A file is corrupt in a way that a power loss cannot explain.
    #[error("{}", .0)]
    Corrupt(Box<StoreCorruption>),
    /// The target directory already contains a store.
    #[error("a store already exists in {directory} ({file}); specify another directory")]
    Occupied { directory: String, file: String },
    /// The requested sequence number is not in the files.
    #[error("sequence number {asked} is out of range: {directory} contains {first} to {last}")]
    NoSuchSequence {
        directory: String,
        asked: u64,
        /// The earliest sequence number that can be recovered.
        first: u64,
        last: u64,
    },
    /// The path given to a subcommand has no log or snapshot.
    #[error("{path}: no store log or snapshot found")]
    NoStore { path: String },
}

/// Location and description of file corruption. The message includes recovery instructions.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{file} is damaged at byte {offset}: {found}\n    help: the state up to sequence {good} is intact; later writes are \
         unreadable. Check it with `squall-service kvstore log verify {directory}` or inspect it with \
         `squall-service kvstore log dump {file}`. Restore the file from a backup, or run \
         `squall-service kvstore log replay {directory} NEW --until {good}` to recover the intact state \
         into the directory NEW, then start with KVSTORE_DATA=NEW"
)]
pub struct StoreCorruption {
    pub directory: String,
    pub file: String,
    /// Byte offset in the file.
    pub offset: usize,
    pub found: String,
    /// The last sequence number whose state could be read.
    pub good: u64,
}

impl Error {
    pub(crate) fn disk(what: &'static str, path: &str) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Disk { what, path, source }
    }
}
