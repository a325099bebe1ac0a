//! The binary format of a WAL record.
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | total length, a multiple of eight |
//! | 4..8 | CRC-32C of the length and of everything after this field |
//! | 8..16 | the record's own LSN, so that a misplaced record is invalid |
//! | 16..24 | the synced LSN when the record was created |
//! | 24..32 | the creation time, in microseconds since the Unix epoch |
//! | 32.. | the entry, padded with zeros |
//!
//! The fourth field distinguishes a torn tail from corruption: WAL that was already synced cannot
//! be torn.

use borsh::{BorshDeserialize, BorshSerialize};
use squall_postgres_sql::value::lsn::{ALIGNMENT, Lsn};

use crate::engine::record::TransactionChange;
use crate::engine::sequence::Sequence;
use crate::scram::PgRole;
use crate::stored::{CRC, put};

/// Size of the record header.
pub const HEADER_BYTES: usize = 32;
/// Maximum record size, which exceeds the maximum database size.
const RECORD_BYTES_MAX: usize = 1 << 30;

#[derive(BorshDeserialize, BorshSerialize, Clone, Debug, PartialEq)]
pub enum WalEntry {
    /// A committed transaction.
    Commit {
        database: u32,
        changes: Vec<TransactionChange>,
        /// The new state of the changed sequences, or `None` for dropped ones.
        sequences: Vec<(String, Option<Sequence>)>,
    },
    /// The new state of a role, or `None` if it was dropped.
    Role {
        name: String,
        role: Option<PgRole>,
    },
    Database {
        name: String,
        oid: Option<u32>,
    },
    Checkpoint {
        /// The redo LSN, where recovery from this checkpoint starts.
        redo: Lsn,
        /// Whether this is a shutdown checkpoint.
        shutdown: bool,
    },
    /// Marks a promotion. It is the first record of a new timeline.
    EndOfRecovery {
        timeline: u32,
        previous: u32,
    },
}

#[derive(BorshDeserialize, BorshSerialize, Clone, Debug, PartialEq)]
pub struct WalRecord {
    pub lsn: Lsn,
    /// The LSN up to which the WAL was synced when this record was created.
    pub durable: Lsn,
    /// The creation time, in microseconds since the Unix epoch.
    pub time_us: i64,
    pub entry: WalEntry,
}

/// The reason that there is no valid record at an LSN, with PostgreSQL's messages (xlogreader.c).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecord {
    #[error("invalid record length at {at}: wanted {HEADER_BYTES}, got {left}")]
    End {
        at: Lsn,
        /// Number of bytes available.
        left: usize,
    },
    /// The length field is invalid.
    #[error("invalid record length at {at}: wanted {HEADER_BYTES}, got {length}")]
    Length { at: Lsn, length: usize },
    /// The CRC does not match.
    #[error("incorrect resource manager data checksum in record at {at}")]
    Checksum { at: Lsn },
    #[error("record with incorrect prev-link at {at}")]
    WrongLsn { at: Lsn },
    /// The entry cannot be decoded by this version.
    #[error("unexpected record contents at {at}")]
    Entry { at: Lsn },
}

impl WalRecord {
    /// Encodes the record, padded to a multiple of eight bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![0; 8];
        put(&mut out, self);
        out.resize(out.len().next_multiple_of(ALIGNMENT), 0);
        let length = out.len() as u32;
        out[..4].copy_from_slice(&length.to_le_bytes());
        let crc = checksum(&out);
        out[4..8].copy_from_slice(&crc.to_le_bytes());
        out
    }

    /// Decodes the record at the start of `bytes`, whose LSN must be `at`. Returns it with its
    /// length.
    pub fn decode(bytes: &[u8], at: Lsn) -> Result<(Self, usize), InvalidRecord> {
        let left = bytes.len();
        if left < HEADER_BYTES {
            return Err(InvalidRecord::End { at, left });
        }
        let malformed = InvalidRecord::Entry { at };
        let head = <[u32; 2]>::deserialize(&mut &*bytes);
        let [length, crc] = head.map_err(|_| malformed.clone())?;
        let length = length as usize;
        let fits = (HEADER_BYTES..=RECORD_BYTES_MAX).contains(&length);
        if !fits || !length.is_multiple_of(ALIGNMENT) {
            return Err(InvalidRecord::Length { at, length });
        }
        let Some(bytes) = bytes.get(..length) else {
            return Err(InvalidRecord::End { at, left });
        };
        if crc != checksum(bytes) {
            return Err(InvalidRecord::Checksum { at });
        }
        let mut rest = &bytes[8..];
        let record = Self::deserialize(&mut rest).map_err(|_| malformed.clone())?;
        if record.lsn != at {
            return Err(InvalidRecord::WrongLsn { at });
        }
        if rest.len() < ALIGNMENT && rest.iter().all(|byte| *byte == 0) {
            Ok((record, length))
        } else {
            Err(malformed)
        }
    }
}

/// Computes the CRC of a record, excluding the checksum field.
fn checksum(record: &[u8]) -> u32 {
    let mut digest = CRC.digest();
    digest.update(&record[..4]);
    digest.update(&record[8..]);
    digest.finalize()
}

#[cfg(test)]
mod tests;
