//! Disk performance and disk faults.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Percent, RuleHit};

/// The performance of a disk in the absence of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpeed {
    pub operation: Duration,
    /// Latency of `fdatasync`.
    pub sync: Duration,
    /// Combined read and write throughput; `None` for unlimited.
    pub bytes_per_second: Option<u64>,
    /// Disk capacity. Writes beyond it fail with ENOSPC.
    pub capacity_bytes: u64,
}

/// A file system operation.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize, Serialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum DiskOperation {
    /// Write to the end of a file.
    Append,
    /// Flush a file to stable storage (`fsync`).
    Sync,
    /// Read a file.
    Read,
    /// Rename a file.
    Rename,
    /// Remove a file.
    Remove,
    /// List a directory.
    List,
    /// Truncate a file.
    Truncate,
}

impl DiskOperation {
    pub const ALL: [Self; 7] = [
        Self::Append,
        Self::Sync,
        Self::Read,
        Self::Rename,
        Self::Remove,
        Self::List,
        Self::Truncate,
    ];
}

/// A disk fault and the operations that it affects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DiskRule {
    /// Pattern for the affected files (see `squall_host::pattern::path`); `None` for all files.
    pub path: Option<String>,
    /// Affected operations; empty for all.
    pub operations: Vec<DiskOperation>,
    /// Probability that a matching operation is affected, from 0 to 1.
    pub probability: f64,
    pub effect: DiskEffect,
    #[serde(skip)]
    pub hit: RuleHit,
}

impl DiskRule {
    pub(crate) fn strength(&self) -> u128 {
        if let DiskEffect::Delay(delay) = self.effect { delay.as_nanos() } else { 0 }
    }

    /// Returns this rule with shorter delays.
    pub(crate) fn weaker(&self, shorter: impl Fn(Duration) -> Vec<Duration>) -> Vec<Self> {
        let DiskEffect::Delay(delay) = self.effect else { return Vec::new() };
        let effects = shorter(delay).into_iter().map(DiskEffect::Delay);
        effects.map(|effect| Self { effect, ..self.clone() }).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DiskEffect {
    /// Delays the operation without blocking other operations.
    Delay(Duration),
    /// Fails the operation with this errno, without effect. As on Linux, a failed sync still marks
    /// the dirty data as written.
    Errno(i32),
    /// Corrupts bytes that are read or appended. Other operations are not affected.
    Corrupt { filling: ByteFilling, occurrences_max: u32, length_max: u32 },
}

/// The bytes that replace corrupted data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ByteFilling {
    /// Zero bytes.
    Zero,
    /// Random bytes.
    Random,
}

/// A permanent change to the files of a stopped container. A `path` is a pattern for the candidate
/// files (see `squall_host::pattern::text`), of which the seed selects one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileDamage {
    /// Removes everything that the container wrote.
    Wipe,
    /// Inverts `count` bits of one file.
    BitFlip { path: Option<String>, count: u32 },
    /// Removes `bytes` from the end of one file. With `None`, the seed selects the new length.
    Truncate { path: Option<String>, bytes: Option<u32> },
}

impl FileDamage {
    /// Returns the key of the step.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Wipe => "wipe",
            Self::BitFlip { .. } => "bit_flip",
            Self::Truncate { .. } => "truncate",
        }
    }
}

/// The unsynced changes of a guest that a power loss discards.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum UnsyncedDiscard {
    /// All of them.
    All,
    /// All writes that the journal does not order, but no directory operation or truncation.
    Data,
    /// A subset that the seed selects.
    #[default]
    Random,
}

/// A change that a power loss discarded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DiscardedChange {
    /// The file's path before the power loss.
    pub path: String,
    pub kind: DiscardedKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DiscardedKind {
    /// The file's length was reverted.
    Length { from_bytes: u64, to_bytes: u64 },
    /// Writes to some or all of the bytes at these offsets were lost.
    Writes(Range<u64>),
    /// The directory entry no longer exists.
    Creation,
    /// The directory entry exists again.
    Removal,
    /// The directory entry refers to an earlier file.
    Replacement,
}

impl fmt::Display for DiskRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.effect {
            DiskEffect::Delay(delay) => write!(f, "{delay:?} slower")?,
            DiskEffect::Errno(errno) => write!(f, "fails with error {errno}")?,
            DiskEffect::Corrupt { .. } => f.write_str("corrupts reads and writes")?,
        }
        if self.probability < 1.0 {
            write!(f, " ({})", Percent(self.probability))?;
        }
        Ok(())
    }
}
