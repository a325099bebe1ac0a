//! Runs work in a forked child process, which can hang, abort or exhaust its memory without
//! affecting the parent.
//!
//! A child inherits everything that the parent has loaded, so it starts in milliseconds, and
//! process-wide state cannot leak from one job to the next. [`run_in_test`] waits for one child; a
//! [`ChildPool`] manages several.
//!
//! The parent must be single-threaded: `fork` copies only the calling thread, so a lock held by
//! another thread would stay locked in the child forever. Every fork checks this. The work itself
//! may start threads, as the engine does. Test binaries are multi-threaded and must use
//! [`run_in_test`] or a [`TestPool`].
//!
//! Children are killed when the parent dies for any reason. They ignore SIGINT, SIGTERM and SIGHUP,
//! which a terminal sends to the whole process group, so that the parent controls their shutdown.
//!
//! Out of scope: the work itself and its scheduling order.

mod deadlock;
mod pool;
mod sys;
mod test_pool;

use std::io;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use pool::{ChildPool, PoolEvent};
pub use test_pool::TestPool;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChildLimits {
    /// Real-time limit for the child. The engine's watchdog detects a blocked host; this limit
    /// catches everything else, such as a run that stays busy forever.
    pub real_time: Duration,
    /// Limit on writable memory (RLIMIT_DATA, see `setrlimit(2)`), including what the child
    /// inherits.
    pub memory_bytes: u64,
}

impl Default for ChildLimits {
    /// Returns limits of two minutes and 2 GiB.
    fn default() -> Self {
        Self { real_time: Duration::from_secs(120), memory_bytes: 2 << 30 }
    }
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
    /// Returns the result, or the failure reason and the tail of the child's output.
    pub fn value(self) -> Result<T, (String, String)> {
        match self {
            Self::Value(value) => Ok(value),
            Self::Failed(why, output) => Err((why.to_string(), output)),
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
pub enum ForkError {
    /// The process has more than one thread.
    #[error("cannot fork: this process has {count} threads, and a fork copies only one")]
    Threads { count: usize },
    /// A syscall failed.
    #[error("cannot {what}")]
    System { what: &'static str, source: io::Error },
}

/// Runs `work` in a child process and waits for it, in a process that may have other threads, such as a test binary.
/// See [`TestPool`].
///
/// # Errors
///
/// Returns [`ForkError`] if the child cannot be started.
pub fn run_in_test<T>(
    limits: &ChildLimits,
    work: impl Fn() -> T,
) -> Result<ChildOutcome<T>, ForkError>
where
    T: Serialize + DeserializeOwned,
{
    let mut pool = TestPool::new(*limits);
    pool.start((), work)?;
    loop {
        if let Some(((), outcome)) = pool.wait()? {
            return Ok(outcome);
        }
    }
}
