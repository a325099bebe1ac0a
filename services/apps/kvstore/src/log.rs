//! The write-ahead log and recovery from it.
//!
//! | module | purpose |
//! |---|---|
//! | `files` | file names in the data directory |
//! | `commit` | in-memory state, the open batch and its waiters |
//! | `writer` | the task that writes batches and triggers compaction |
//! | `recovery` | rebuilds the state from the files |

pub(crate) mod commit;
pub(crate) mod files;
pub(crate) mod recovery;
#[cfg(test)]
mod tests;
pub(crate) mod writer;

use serde::Deserialize;
use squall_host::journal;

use crate::store::StoreOperation;

/// The bytes that identify the start of a batch in the log. They cannot occur in a value, where the
/// quotes would be escaped.
pub(crate) const BATCH_START: &[u8] = b" {\"seq\":";

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LogBatch {
    /// Sequence number; consecutive across batches.
    pub(crate) seq: u64,
    pub(crate) ops: Vec<StoreOperation>,
}

/// Builds the log line for a batch from comma-separated JSON operations.
pub(crate) fn batch_frame(seq: u64, operations: &[u8]) -> Vec<u8> {
    let mut file = Vec::with_capacity(operations.len() + 48);
    journal::push(&mut file, |json| {
        json.extend_from_slice(b"{\"seq\":");
        json.extend_from_slice(seq.to_string().as_bytes());
        json.extend_from_slice(b",\"ops\":[");
        json.extend_from_slice(operations);
        json.extend_from_slice(b"]}");
    });
    file
}
