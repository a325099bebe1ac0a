//! Child processes of a process that has other threads.

use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::deadlock::Detector;
use super::{ChildLimits, ChildOutcome, ChildPool, ForkError, PoolEvent};

/// How often the children are checked for a deadlock.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// How long deadlocked children are replaced. After that, the deadlock is attributed to the child's
/// code, and the engine's watchdog reports which host blocks.
const RETRY_MAX: Duration = Duration::from_secs(20);

/// Like [`ChildPool`], for a test binary. The output of the children goes to that of the test.
///
/// The work must not borrow from the stack of another thread, because glibc reuses those stacks in the child.
///
/// A lock that another thread holds at the moment of the fork stays locked in the child forever. Any lock can be affected:
/// SQLite's allocator while another test validates an init script, a `LazyLock` that is being initialized, or the one
/// that std takes to start a thread. A deadlocked child is therefore killed and forked again, so its work may be started
/// more than once. Only the last attempt produces a result.
pub struct TestPool<'a, K, T> {
    pool: ChildPool<K, T>,
    jobs: Vec<Job<'a, K, T>>,
    next_check: Instant,
}

struct Job<'a, K, T> {
    key: K,
    work: Box<dyn Fn() -> T + 'a>,
    detector: Detector,
    first_deadlock: Option<Instant>,
}

impl<'a, K: Copy + PartialEq, T: Serialize + DeserializeOwned> TestPool<'a, K, T> {
    pub fn new(limits: ChildLimits) -> Self {
        Self {
            pool: ChildPool::in_test(limits),
            jobs: Vec::new(),
            next_check: Instant::now() + CHECK_INTERVAL,
        }
    }

    /// Starts a child process that runs `work`.
    ///
    /// # Errors
    ///
    /// Returns [`ForkError`] if the child cannot be started.
    pub fn start(&mut self, key: K, work: impl Fn() -> T + 'a) -> Result<(), ForkError> {
        let detector = Detector::new(self.pool.spawn(key, &work)?);
        self.jobs.push(Job { key, work: Box::new(work), detector, first_deadlock: None });
        Ok(())
    }

    /// Waits for a child to exit, or returns `None` after a short time.
    ///
    /// # Errors
    ///
    /// Returns [`ForkError`] if waiting fails, or if a deadlocked child cannot be replaced.
    pub fn wait(&mut self) -> Result<Option<(K, ChildOutcome<T>)>, ForkError> {
        if let PoolEvent::Ended(key, outcome) = self.pool.wait(Some(self.next_check), None)? {
            self.jobs.retain(|job| job.key != key);
            return Ok(Some((key, outcome)));
        }
        self.next_check = Instant::now() + CHECK_INTERVAL;
        for job in &mut self.jobs {
            if job.first_deadlock.is_none_or(|it| it.elapsed() < RETRY_MAX)
                && job.detector.is_deadlocked()
            {
                job.first_deadlock.get_or_insert_with(Instant::now);
                self.pool.retain(|key| *key != job.key);
                job.detector = Detector::new(self.pool.spawn(job.key, &job.work)?);
            }
        }
        Ok(None)
    }

    /// Kills the children whose keys fail the predicate.
    pub fn retain(&mut self, is_wanted: impl Fn(&K) -> bool) {
        self.jobs.retain(|job| is_wanted(&job.key));
        self.pool.retain(is_wanted);
    }
}
