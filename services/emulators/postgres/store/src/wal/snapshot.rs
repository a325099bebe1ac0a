//! Checkpoint snapshots: all databases and roles, serialized.
//!
//! Each database records which commits it contains. Replay skips those, even if another commit or
//! database requires it to start at an earlier LSN.

use borsh::{BorshDeserialize, BorshSerialize};
use squall_postgres_sql::value::lsn::Lsn;

use crate::engine::sequence::Sequence;
use crate::scram::PgRole;
use crate::stored::{seal, unseal};

const KIND: &[u8] = b"squalls3";

#[derive(BorshDeserialize, BorshSerialize, Clone, Debug, PartialEq)]
pub struct DatabaseImage {
    pub name: String,
    pub oid: u32,
    /// The LSN up to which the image contains all commits.
    pub applied: Lsn,
    /// End LSNs of the commits after `applied` that this database image also contains.
    pub beyond: Vec<Lsn>,
    pub sequences: Vec<(String, Sequence)>,
    pub pages: Vec<u8>,
}

#[derive(BorshDeserialize, BorshSerialize, Clone, Debug, PartialEq)]
pub struct CheckpointImage {
    pub redo: Lsn,
    /// The end of the WAL when the snapshot was taken.
    pub end: Lsn,
    pub roles: Vec<(String, PgRole)>,
    pub databases: Vec<DatabaseImage>,
}

impl CheckpointImage {
    /// Serializes the snapshot with a checksum.
    pub fn encode(&self) -> Vec<u8> {
        seal(KIND, self)
    }

    /// Deserializes a snapshot. Returns `None` if it is corrupt.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        unseal(KIND, bytes)
    }
}
