//! `global/pg_control`: a cluster's system identifier, state and redo LSN.

use std::io;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use squall_host::disk::Disk;
use squall_postgres_sql::value::lsn::Lsn;

use super::log::LogError;
use crate::stored::{seal, unseal};

/// The file that marks an initialized data directory. The official image checks for it.
pub const VERSION_FILE: &str = "PG_VERSION";
/// The file that starts a server as a standby (PostgreSQL manual, 27.2.4).
pub const STANDBY_FILE: &str = "standby.signal";
/// The control file's path in the data directory.
pub const CONTROL_FILE: &str = "global/pg_control";
const KIND: &[u8] = b"squallp3";

/// The cluster state at the time the control file was written.
#[derive(BorshDeserialize, BorshSerialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ControlState {
    ShutDown,
    #[default]
    InProduction,
    InArchiveRecovery,
    /// The server was shut down cleanly as a standby.
    ShutDownInRecovery,
}

impl ControlState {
    /// Returns true if the server was shut down cleanly.
    pub fn is_shut_down(self) -> bool {
        matches!(self, Self::ShutDown | Self::ShutDownInRecovery)
    }

    pub fn is_recovery(self) -> bool {
        matches!(self, Self::InArchiveRecovery | Self::ShutDownInRecovery)
    }

    /// Returns PostgreSQL's name for the state (pg_controldata.c, `dbState`).
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ShutDown => "shut down",
            Self::InProduction => "in production",
            Self::InArchiveRecovery => "in archive recovery",
            Self::ShutDownInRecovery => "shut down in recovery",
        }
    }
}

/// The parameters that the control file stores, in order.
pub const LIMITS: [&str; 5] = [
    "max_connections",
    "max_worker_processes",
    "max_wal_senders",
    "max_prepared_transactions",
    "max_locks_per_transaction",
];

#[derive(BorshDeserialize, BorshSerialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ControlFile {
    /// The system identifier. A standby has the same one as its primary.
    pub system: u64,
    /// The timeline of the last checkpoint.
    pub timeline: u32,
    pub doing: ControlState,
    /// The redo LSN, where replay starts. It is also the name of the snapshot file.
    pub redo: Lsn,
    /// The minimum recovery point: the LSN up to which the WAL must be replayed for consistency.
    pub consistent: Lsn,
    /// When the file was written, in microseconds since the Unix epoch.
    pub time_us: i64,
    /// Whether data checksums are enabled (`initdb --data-checksums`). pg_rewind requires this or
    /// `wal_log_hints`.
    pub checksums: bool,
    /// The value of `wal_log_hints` when the server last ran.
    pub wal_log_hints: bool,
    /// The values of the [`LIMITS`] parameters when the server last ran.
    pub limits: [u32; 5],
}

impl ControlFile {
    /// Serializes the control file with a checksum.
    pub fn encode(&self) -> Vec<u8> {
        seal(KIND, self)
    }

    /// Deserializes a control file. Returns `None` if it is corrupt.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        unseal(KIND, bytes)
    }

    /// Returns the snapshot's path in the data directory.
    pub fn snapshot_file(&self) -> String {
        snapshot_file(self.redo)
    }
}

/// Returns the path of the snapshot whose redo LSN is `redo`.
pub fn snapshot_file(redo: Lsn) -> String {
    format!("base/{:016X}", redo.0)
}

/// Reads a file. Returns `None` if it does not exist.
pub async fn read_file(disk: &Disk, path: &str) -> Result<Option<Bytes>, LogError> {
    match disk.read(path).await {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(LogError::new("read", path, error)),
    }
}

/// Atomically replaces a file: writes a temporary file, syncs it and renames it.
pub async fn replace_file(disk: &Disk, path: &str, bytes: Vec<u8>) -> Result<(), LogError> {
    let temporary = format!("{path}.new");
    remove_file(disk, &temporary).await?;
    let steps = async {
        disk.append(&temporary, bytes.into()).await?;
        disk.sync(&temporary).await?;
        disk.rename(&temporary, path).await?;
        disk.sync(path).await
    };
    steps.await.map_err(|source| LogError::new("write to", path, source))
}

pub async fn remove_file(disk: &Disk, path: &str) -> Result<(), LogError> {
    match disk.remove(path).await {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(LogError::new("remove", path, error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corrupt_control_file_is_rejected() {
        let control = ControlFile {
            system: 7,
            timeline: 2,
            doing: ControlState::InProduction,
            redo: Lsn(0x200),
            consistent: Lsn(0x300),
            time_us: -5,
            checksums: true,
            wal_log_hints: true,
            limits: [1, 2, 3, 4, 5],
        };
        let bytes = control.encode();
        assert_eq!(ControlFile::decode(&bytes), Some(control));
        for i in 0..bytes.len() {
            let mut wrong = bytes.clone();
            wrong[i] ^= 1;
            assert_eq!(ControlFile::decode(&wrong), None);
            assert_eq!(ControlFile::decode(&bytes[..i]), None);
        }
    }
}
