//! The settings of a command's pools, and the backend that executes jobs in local child processes.

use std::any::Any;
use std::num::NonZeroUsize;
use std::ops::ControlFlow;
use std::os::fd::{AsFd, BorrowedFd};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::io::ioctl_fionread;
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_testbed::Frontend;
use squall_testbed::child::{ChildOutcome, ChildPool, PoolEvent, Reporter};

use super::{Backend, Pool, Stop};

/// Allows one more child process for as long as it exists.
pub type Permit = Box<dyn Any>;

/// The settings of a command's or a test's pools.
#[derive(Clone)]
pub struct Executor {
    /// Provides the limits of each run, and shows the progress.
    pub frontend: Arc<dyn Frontend>,
    /// Maximum number of child processes in a pool.
    pub jobs: NonZeroUsize,
    pub deadline: Option<Instant>,
    /// Pools stop once it is readable.
    pub interrupt: Option<Rc<dyn AsFd>>,
    /// Acquires a permit, given the number that a pool holds. Blocks only if that number is zero.
    pub acquire: fn(usize) -> Option<Permit>,
}

impl Executor {
    /// Creates an executor that uses all cores until the frontend's deadline.
    pub fn new(frontend: Arc<dyn Frontend>) -> Self {
        Self {
            jobs: std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
            deadline: frontend.deadline(),
            frontend,
            interrupt: None,
            acquire: |_| Some(Box::new(())),
        }
    }

    /// Returns an executor that uses at most this fraction of the remaining time.
    #[must_use]
    pub fn with_share(&self, fraction: f64) -> Self {
        let now = Instant::now();
        let share = |end: Instant| now + end.saturating_duration_since(now).mul_f64(fraction);
        Self { deadline: self.deadline.map(share), ..self.clone() }
    }

    /// Returns an executor that stops after `time` at the latest.
    #[must_use]
    pub fn within(&self, time: Duration) -> Self {
        let deadline = self.deadline.into_iter().chain(Instant::now().checked_add(time)).min();
        Self { deadline, ..self.clone() }
    }

    pub fn is_interrupted(&self) -> bool {
        self.interrupt.as_ref().is_some_and(|it| ioctl_fionread(it).is_ok_and(|bytes| bytes > 0))
    }

    /// Returns a pool that calls `work` for each job, in a new child process.
    pub fn pool<'a, J: Clone + 'a, T: Serialize + DeserializeOwned + 'a>(
        &'a self,
        work: impl Fn(&J, Reporter) -> T + 'a,
    ) -> Pool<'a, J, T> {
        let children = ChildPool::new(self.frontend.child_settings(), work);
        Pool::new(self, LocalBackend { executor: self, children, permits: Vec::new() })
    }

    /// Calls `work` for each item in a new child process, and returns the outcomes in order.
    pub fn map<J, T: Serialize + DeserializeOwned>(
        &self,
        items: &[J],
        work: impl Fn(&J) -> T,
    ) -> Result<Vec<ChildOutcome<T>>, Stop> {
        let mut outcomes = Vec::new();
        self.pool(|item: &&J, _| work(item)).for_each(items, |ended| {
            outcomes.push(ended.outcome);
            ControlFlow::Continue(())
        })?;
        Ok(outcomes)
    }
}

struct LocalBackend<'a, J, T> {
    executor: &'a Executor,
    children: ChildPool<'a, J, T>,
    /// One for each child.
    permits: Vec<Permit>,
}

impl<J, T: Serialize + DeserializeOwned> Backend<J, T> for LocalBackend<'_, J, T> {
    fn reserve(&mut self) -> bool {
        let Executor { jobs, acquire, .. } = self.executor;
        let held = self.permits.len();
        self.permits.extend((held < jobs.get()).then(|| acquire(held)).flatten());
        self.permits.len() > held
    }

    fn start(&mut self, number: u128, job: J) -> Result<(), String> {
        self.children.start(number, job).map_err(|error| error.to_string())
    }

    fn wait(
        &mut self,
        timeout: Duration,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<PoolEvent<T>, String> {
        let event = self.children.wait(timeout, interrupt);
        self.permits.truncate(self.children.count());
        event.map_err(|error| error.to_string())
    }

    fn cancel(&mut self, number: u128) {
        self.children.retain(|other| other != number);
        self.permits.truncate(self.children.count());
    }
}
