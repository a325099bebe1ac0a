//! The syscalls at which a step can fire.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A group of syscalls with the same purpose.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum SyscallClass {
    /// `fsync`, `fdatasync`, `sync`, `syncfs` or `msync`.
    Sync,
    /// A write to a file.
    Write,
    /// A rename. Its path is the new name.
    Rename,
    /// The removal of a file or directory.
    Remove,
    /// `truncate` or `ftruncate`.
    Truncate,
    /// Acquiring or releasing a file lock with `flock` or `fcntl`.
    Lock,
    /// A write to a connected TCP or UDP socket.
    Send,
}

/// The entry or the exit of a syscall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SyscallEdge {
    /// The syscall has had no effect yet.
    Before,
    /// The syscall has succeeded, and the calling thread has not continued yet.
    After,
}

impl SyscallClass {
    pub const ALL: [Self; 7] = [
        Self::Sync,
        Self::Write,
        Self::Rename,
        Self::Remove,
        Self::Truncate,
        Self::Lock,
        Self::Send,
    ];
}

impl fmt::Display for SyscallClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sync => "sync",
            Self::Write => "write",
            Self::Rename => "rename",
            Self::Remove => "remove",
            Self::Truncate => "truncate",
            Self::Lock => "lock",
            Self::Send => "send",
        })
    }
}

impl fmt::Display for SyscallEdge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Before => "before",
            Self::After => "after",
        })
    }
}
