//! The crash semantics of a file system: which changes are pending, and which of them survive a
//! power loss. The engine's disk and the files of guests both use it.
//!
//! The model does no I/O and reads no clock. It keeps undo data for each pending change, and a
//! power loss returns the [`FileEdit`]s that the caller applies to its own storage.
//!
//! | item | contents |
//! |---|---|
//! | [`DirtyFile`] | the unsynced changes to one file's contents and size |
//! | [`MetadataJournal`] | uncommitted metadata changes, which become durable in order |
//! | `pending` | both together, with ext4's ordering rules and bounded memory |
//! | [`discarded_contents`], [`discarded_entry`] | what a power loss discarded, for reports |
//! | [`rollback`] | applies the model to a real directory tree |
//! | [`sparse`] | reads and copies real files without reading their holes |
//!
//! Out of scope: latency, and the storage of the current contents.

mod discarded;
mod file;
mod journal;
mod pending;
pub mod rollback;
pub mod sparse;

use squall_fault::SeededRandom;

pub use discarded::{discarded_contents, discarded_entry};
pub use file::{DirtyFile, FileEdit, FileState};
pub use journal::MetadataJournal;
use pending::{CachedFile, PendingChanges};

/// Size of a page, which is also the size of a file system block.
pub const PAGE_BYTES: u64 = 4_096;

const SECOND_NS: u64 = 1_000_000_000;

/// Age at which the kernel writes back a dirty file (`vm.dirty_expire_centisecs`).
pub const WRITEBACK_NS: u64 = 30 * SECOND_NS;

/// The file system whose guarantees apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashModel {
    /// ext4 with `data=ordered`. Used for unmodified programs, where a loss that the default Linux
    /// file system cannot produce would be a false verdict.
    Ext4,
    /// The weakest behaviour of the common file systems. An append can tear at any byte, a file's
    /// size can persist before its data, and truncations are not ordered with directory operations.
    Portable,
}

impl CrashModel {
    /// Returns the age at which journal entries are committed: ext4's `commit` option, or
    /// `fs.xfs.xfssyncd_centisecs`.
    fn commit_interval_ns(self) -> u64 {
        match self {
            Self::Ext4 => 5 * SECOND_NS,
            Self::Portable => 30 * SECOND_NS,
        }
    }
}

/// Returns a random prefix length up to `len`, biased towards the edge cases 0 and `len`.
pub fn random_prefix_len(random: &mut SeededRandom, len: u64) -> u64 {
    match random.below(4) {
        0 => 0,
        1 => len,
        _ => random.below(len + 1),
    }
}
