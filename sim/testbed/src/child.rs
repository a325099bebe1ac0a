//! Runs work in a forked child process, which can hang, abort or exhaust its memory without
//! affecting the parent.
//!
//! A child inherits everything that the parent has loaded, so it starts in milliseconds, and
//! process-wide state cannot leak from one job to the next.
//!
//! `fork` copies only the calling thread, so a lock that another thread holds stays locked in the
//! child. In a process with other threads, such as a test binary, a deadlocked child is therefore
//! killed and forked again. Only the last attempt produces a result. The work must not borrow from
//! the stack of another thread, because glibc reuses those stacks in the child.
//!
//! Children are killed when the parent dies for any reason. They ignore SIGINT, SIGTERM and SIGHUP,
//! which a terminal sends to the whole process group, so that the parent controls their shutdown.
//!
//! Out of scope: the work itself and its scheduling order.

mod deadlock;
mod pool;
mod progress;
mod sys;

use std::io;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use pool::{ChildPool, PoolEvent};
pub use progress::{Progress, Reporter};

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
    what: &'static str,
    cause: io::Error,
}

/// Runs `work` in a child process, and returns its result or the reason why it has none. Calls
/// `on_event` with each progress message, and with `None` after 500 ms without one.
pub fn run<T: Serialize + DeserializeOwned>(
    settings: ChildSettings,
    work: impl Fn(Reporter) -> T,
    mut on_event: impl FnMut(Option<Progress>),
) -> Result<T, String> {
    let mut pool = ChildPool::new(settings, |(): &(), reporter| work(reporter));
    pool.start(0, ()).map_err(|error| error.to_string())?;

    loop {
        match pool.wait(Duration::from_millis(500), None).map_err(|error| error.to_string())? {
            PoolEvent::Ended(_, outcome, _) => return outcome.value(),
            PoolEvent::Progress(_, progress) => on_event(Some(progress)),
            PoolEvent::Timeout | PoolEvent::Interrupt => on_event(None),
        }
    }
}
