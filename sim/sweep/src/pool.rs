//! The interface between a sweep and the processes that execute its runs.

use std::num::NonZeroUsize;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use crate::{ChildRunResult, SweepRun};
use squall_explore::isolated::{ChildPool, ForkError, PoolEvent};

/// An event of a [`RunPool`]. The key of an ended run is its number and its real duration.
pub type RunEvent = PoolEvent<(u128, Duration), ChildRunResult>;

/// Executes runs in any order. Each run that is started and not cancelled ends exactly once.
pub trait RunPool {
    type Error;

    /// Returns true if another run can be started. It must be true for an empty pool.
    fn has_capacity(&self) -> bool;

    /// Starts a run, which `number` identifies.
    fn start(&mut self, number: u128, run: SweepRun) -> Result<(), Self::Error>;

    /// Blocks until a run ends, `interrupt` becomes readable, or `until` is reached.
    fn wait(
        &mut self,
        until: Instant,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<RunEvent, Self::Error>;

    /// Cancels the runs with this number or a higher one. They produce no further events.
    fn cancel_from(&mut self, number: u128);
}

/// Executes each run in a child process.
pub(crate) struct LocalPool<F> {
    pub(crate) children: ChildPool<(u128, Instant), ChildRunResult>,
    pub(crate) jobs: NonZeroUsize,
    pub(crate) execute: F,
}

impl<F: Fn(&SweepRun) -> ChildRunResult> RunPool for LocalPool<F> {
    type Error = ForkError;

    fn has_capacity(&self) -> bool {
        self.children.len() < self.jobs.get()
    }

    fn start(&mut self, number: u128, run: SweepRun) -> Result<(), ForkError> {
        self.children.start((number, Instant::now()), || (self.execute)(&run))
    }

    fn wait(
        &mut self,
        until: Instant,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<RunEvent, ForkError> {
        Ok(match self.children.wait(Some(until), interrupt)? {
            PoolEvent::Ended((number, start), outcome) => {
                PoolEvent::Ended((number, start.elapsed()), outcome)
            }
            PoolEvent::Timeout => PoolEvent::Timeout,
            PoolEvent::Interrupt => PoolEvent::Interrupt,
            PoolEvent::Empty => PoolEvent::Empty,
        })
    }

    fn cancel_from(&mut self, number: u128) {
        self.children.retain(|(own, _)| *own < number);
    }
}
