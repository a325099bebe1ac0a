//! Work in a forked child process: a fresh copy of this one, which may hang, abort or eat memory
//! without harm to its parent.
//!
//! A child starts from what its parent has loaded, so a fork costs milliseconds, and
//! process-wide state that one piece of work leaves behind never meets another. [`run`] waits for
//! one child; a [`ChildPool`] drives several.
//!
//! The parent must have one thread only: a fork copies the thread that asks for it and no other,
//! and a lock that another one holds is held for ever in the child. This is checked at each fork.
//! The work itself may start threads, as the engine does. Tests cannot keep to that: for them there
//! is [`run_in_test`].
//!
//! Children die with their parent, however it dies. They do not react to SIGINT, SIGTERM and SIGHUP,
//! which a terminal sends to a whole group: the parent decides what becomes of its children.
//!
//! Deliberately absent: what the work is, and in which order it is done.

mod deadlock;
mod pool;
mod sys;

use std::io;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use pool::{ChildPool, PoolEvent};

/// How often [`run_in_test`] checks its child for a deadlock.
const DEADLOCK_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// How long [`run_in_test`] keeps replacing deadlocked children. After that, the deadlock is assumed to be the work's own.
const DEADLOCK_RETRY_MAX: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChildLimits {
    /// Real time from its start to its result. The engine's own watchdog sees a host that blocks;
    /// this sees everything else, such as a run that is busy without an end.
    pub real_time: Duration,
    /// Memory that it may write to (RLIMIT_DATA, see `setrlimit(2)`), with what the parent has.
    pub memory_bytes: u64,
}

impl Default for ChildLimits {
    /// Two minutes and two gigabytes.
    fn default() -> Self {
        Self { real_time: Duration::from_secs(120), memory_bytes: 2 << 30 }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChildOutcome<T> {
    Value(T),
    /// Without one. The text is the end of what it wrote to standard output and standard error.
    Without(ChildFailure, String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChildFailure {
    /// It had none within this time and was killed.
    #[error("no result within {0:?}")]
    Hung(Duration),
    /// It could not get the memory that it asked for, beyond this limit in bytes.
    #[error("too much memory")]
    Memory(u64),
    /// This signal killed it: SIGABRT for a panic that cannot unwind or a stack that overflowed,
    /// SIGKILL (which is not ours) for a machine that ran out of memory.
    #[error("signal {0}")]
    Aborted(i32),
    /// It exited with this status: 101 after a panic, 102 if the result cannot be passed on.
    #[error("exit status {0}")]
    Exited(i32),
}

impl<T> ChildOutcome<T> {
    /// The result; or why there is none, and what the child said last.
    pub fn value(self) -> Result<T, (String, String)> {
        match self {
            Self::Value(value) => Ok(value),
            Self::Without(why, said) => Err((why.to_string(), said)),
        }
    }

    /// With another result, if there is one.
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> ChildOutcome<U> {
        match self {
            Self::Value(value) => ChildOutcome::Value(change(value)),
            Self::Without(why, said) => ChildOutcome::Without(why, said),
        }
    }
}

/// Why work could not be given to a child.
#[derive(Debug, thiserror::Error)]
pub enum ForkError {
    /// This process has other threads.
    #[error("cannot fork: this process has {count} threads, and a fork copies only one")]
    Threads { count: usize },
    /// The operating system refuses.
    #[error("cannot {what}")]
    System { what: &'static str, source: io::Error },
}

/// Does the work in a child and waits for it.
///
/// # Errors
///
/// [`ForkError`] if there can be no child. Whatever the child does is an [`ChildOutcome`].
pub fn run<T>(limits: &ChildLimits, work: impl FnOnce() -> T) -> Result<ChildOutcome<T>, ForkError>
where
    T: Serialize + DeserializeOwned,
{
    wait_for_one(ChildPool::new(*limits), work)
}

/// Like [`run`], but for a process with other threads, such as a test binary. The child's output goes to the test's.
///
/// A lock that another thread holds at the moment of the fork stays locked in the child forever. Any lock can be affected:
/// SQLite's allocator while another test validates an init script, a `LazyLock` that is being initialized, or the one
/// that std takes to start a thread. A deadlocked child is therefore killed and forked again, so `work` may be started
/// more than once. Only the last attempt produces a result.
///
/// # Errors
///
/// [`ForkError`] if there can be no child.
pub fn run_in_test<T>(
    limits: &ChildLimits,
    work: impl Fn() -> T,
) -> Result<ChildOutcome<T>, ForkError>
where
    T: Serialize + DeserializeOwned,
{
    let mut first_deadlock: Option<Instant> = None;
    while first_deadlock.is_none_or(|first| first.elapsed() < DEADLOCK_RETRY_MAX) {
        let mut pool = ChildPool::in_test(*limits);
        let mut detector = deadlock::Detector::new(pool.spawn((), &work)?);
        while !detector.is_deadlocked() {
            let next_check = Instant::now() + DEADLOCK_CHECK_INTERVAL;
            if let PoolEvent::Ended((), outcome) = pool.wait(Some(next_check), None)? {
                return Ok(outcome);
            }
        }
        first_deadlock.get_or_insert_with(Instant::now);
    }
    // The engine's watchdog reports which host blocks.
    wait_for_one(ChildPool::in_test(*limits), work)
}

fn wait_for_one<T>(
    mut pool: ChildPool<(), T>,
    work: impl FnOnce() -> T,
) -> Result<ChildOutcome<T>, ForkError>
where
    T: Serialize + DeserializeOwned,
{
    pool.start((), work)?;
    loop {
        if let PoolEvent::Ended((), ended) = pool.wait(None, None)? {
            return Ok(ended);
        }
    }
}
