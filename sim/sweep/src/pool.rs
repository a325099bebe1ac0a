//! The interface between a sweep and the processes that execute its runs.

use std::num::NonZeroUsize;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use squall_explore::isolated::{ChildLimits, ChildPool, PoolEvent};
use squall_host::launch::chain;

use crate::{ChildRunResult, SweepRun, SweepScenario};

/// An event of a [`RunPool`]. The key of an ended run is its number and its real duration.
pub type RunEvent = PoolEvent<(u128, Duration), ChildRunResult>;

/// Executes runs in any order. Each run that is started and not cancelled ends exactly once. Errors
/// are messages for the user.
pub trait RunPool {
    /// Returns true if another run can be started. It must be true for an empty pool.
    fn has_capacity(&self) -> bool;

    /// Starts a run, which `number` identifies.
    fn start(&mut self, number: u128, run: SweepRun) -> Result<(), String>;

    /// Blocks until a run ends, `interrupt` becomes readable, or `until` is reached.
    fn wait(&mut self, until: Instant, interrupt: BorrowedFd<'_>) -> Result<RunEvent, String>;

    /// Cancels the runs with this number or a higher one. They produce no further events.
    fn cancel_from(&mut self, number: u128);
}

/// Executes each run in a child process. No child outlives the pool.
pub struct LocalPool<'a> {
    scenarios: &'a [SweepScenario],
    jobs: NonZeroUsize,
    children: ChildPool<(u128, Instant), ChildRunResult>,
}

impl<'a> LocalPool<'a> {
    pub fn new(scenarios: &'a [SweepScenario], jobs: NonZeroUsize, limits: ChildLimits) -> Self {
        Self { scenarios, jobs, children: ChildPool::new(limits) }
    }
}

impl RunPool for LocalPool<'_> {
    fn has_capacity(&self) -> bool {
        self.children.len() < self.jobs.get()
    }

    fn start(&mut self, number: u128, run: SweepRun) -> Result<(), String> {
        let simulate = || ChildRunResult::simulate(&self.scenarios[run.scenario].testbed, run.seed);
        self.children.start((number, Instant::now()), simulate).map_err(|error| chain(&error))
    }

    fn wait(&mut self, until: Instant, interrupt: BorrowedFd<'_>) -> Result<RunEvent, String> {
        let event = self.children.wait(Some(until), Some(interrupt));
        Ok(match event.map_err(|error| chain(&error))? {
            PoolEvent::Ended((number, start), outcome) => {
                PoolEvent::Ended((number, start.elapsed()), outcome)
            }
            PoolEvent::Timeout => PoolEvent::Timeout,
            PoolEvent::Interrupt => PoolEvent::Interrupt,
            PoolEvent::Empty => PoolEvent::Empty,
        })
    }

    fn cancel_from(&mut self, number: u128) {
        self.children.retain(|(run_number, _)| *run_number < number);
    }
}
