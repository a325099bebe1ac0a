//! The limits of a child process, and the ways in which it can end.

use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The limits and the output of a child process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChildSettings {
    /// Real-time limit for the child. The engine's watchdog detects a blocked host; this limit
    /// catches everything else, such as a run that stays busy forever.
    pub real_time: Duration,
    /// Limit on writable memory (RLIMIT_DATA, see `setrlimit(2)`). It includes what the child
    /// inherits, unless the parent has other threads.
    pub memory_bytes: u64,
    /// If false, the child writes to the parent's stdout and stderr.
    pub captures_output: bool,
}

impl ChildSettings {
    /// The limits of every run, unless the user sets others.
    pub const DEFAULT: Self =
        Self { real_time: Duration::from_mins(30), memory_bytes: 8 << 30, captures_output: true };
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChildOutcome<T> {
    Value(T),
    /// The child produced no result. The string is the tail of its stdout and stderr.
    Failed(ChildFailure, String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ChildFailure {
    /// The child exceeded this time limit and was killed.
    #[error("no result within {0:?}")]
    Hung(Duration),
    /// An allocation failed at this memory limit, in bytes.
    #[error("memory limit exceeded")]
    Memory(u64),
    /// The child was killed by this signal: SIGABRT for a non-unwinding panic or stack overflow, or
    /// an external SIGKILL, typically from the OOM killer.
    #[error("signal {0}")]
    Aborted(i32),
    /// The child exited with this status: 101 after a panic, 102 if it could not return its result.
    #[error("exit status {0}")]
    Exited(i32),
}

impl<T> ChildOutcome<T> {
    /// Returns the result, or the failure reason followed by the tail of the child's output.
    pub fn value(self) -> Result<T, String> {
        match self {
            Self::Value(value) => Ok(value),
            Self::Failed(why, output) => Err(format!("{why}\n{output}").trim_end().to_owned()),
        }
    }

    /// Maps the result, if there is one.
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> ChildOutcome<U> {
        match self {
            Self::Value(value) => ChildOutcome::Value(change(value)),
            Self::Failed(why, output) => ChildOutcome::Failed(why, output),
        }
    }
}

/// An error in starting or waiting for a child process.
#[derive(Debug, thiserror::Error)]
#[error("cannot {what}: {cause}")]
pub struct ForkError {
    pub(super) what: &'static str,
    pub(super) cause: io::Error,
}
