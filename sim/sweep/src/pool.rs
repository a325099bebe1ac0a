//! Executes jobs in parallel. Every search gets its runs from a [`Pool`], which enforces the deadline,
//! handles interrupts and shows the progress.

mod executor;
mod status;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::ops::ControlFlow;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use squall_testbed::child::{ChildFailure, ChildOutcome, PoolEvent, Progress};

pub use executor::{Executor, Permit};

/// The real time between two updates of the status.
const TICK: Duration = Duration::from_millis(200);

/// A job that the deadline cancels counts as hung if it has taken this many times as long as any other,
/// and at least [`HUNG_MIN`]. A deadline that precedes the time limit of a run would otherwise hide it.
const HUNG_FACTOR: u32 = 20;
const HUNG_MIN: Duration = Duration::from_secs(10);

/// The processes that execute jobs. Each job that is not cancelled ends exactly once. Errors are
/// messages for the user.
pub trait Backend<J, T> {
    /// Returns true if another job can start now, as it must if none is running. The caller must then call
    /// [`Self::start`].
    fn reserve(&mut self) -> bool;

    fn start(&mut self, number: u128, job: J) -> Result<(), String>;

    /// Blocks until a job has an event, `interrupt` becomes readable, or `timeout` has elapsed.
    fn wait(
        &mut self,
        timeout: Duration,
        interrupt: Option<BorrowedFd<'_>>,
    ) -> Result<PoolEvent<T>, String>;

    /// Cancels a job. It produces no further events.
    fn cancel(&mut self, number: u128);
}

/// The reason why a search ended early.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    #[error("`--max-time` was reached")]
    Time,
    #[error("the command was interrupted")]
    Interrupt,
    /// The backend failed.
    #[error("{0}")]
    Error(String),
}

/// A job that has ended after `elapsed` of real time.
pub struct Ended<J, T> {
    pub job: J,
    pub outcome: ChildOutcome<T>,
    pub elapsed: Duration,
}

#[derive(Debug, PartialEq, Eq)]
pub enum JobEvent<T> {
    Progress(Progress),
    Ended(ChildOutcome<T>),
}

/// Jobs in progress. Dropping the pool cancels them.
pub struct Pool<'a, J, T> {
    /// The time at which the pool stops with [`Stop::Time`].
    pub deadline: Option<Instant>,
    /// The progress in percent and the text of the status, or `None` to show none.
    pub status: Option<(u8, String)>,
    /// The number of the next job. A cluster stores the results of an interrupted command by number.
    pub(crate) next_number: u128,
    executor: &'a Executor,
    backend: Box<dyn Backend<J, T> + 'a>,
    /// The jobs with their start times.
    running: BTreeMap<u128, (J, Instant)>,
    /// The events that [`Self::next_event`] has received before they were requested.
    early_results: Vec<Ended<J, T>>,
    early_progress: Vec<(J, Progress)>,
    started: Instant,
    shown: Instant,
}

/// An ended job with its number in the order of starts.
type Numbered<J, T> = (u128, Ended<J, T>);

impl<'a, J: Clone, T> Pool<'a, J, T> {
    pub fn new(executor: &'a Executor, backend: impl Backend<J, T> + 'a) -> Self {
        Self {
            deadline: executor.deadline,
            status: None,
            next_number: 0,
            executor,
            backend: Box::new(backend),
            running: BTreeMap::new(),
            early_results: Vec::new(),
            early_progress: Vec::new(),
            started: Instant::now(),
            shown: Instant::now(),
        }
    }

    /// Executes `jobs`, and passes their results to `on_end` in order, until it breaks. The results
    /// therefore do not depend on the number of cores. A slow job delays the later results, but not
    /// their execution. If the pool stops, `on_end` also gets the results that follow a missing one.
    pub fn for_each(
        &mut self,
        jobs: impl IntoIterator<Item = J>,
        mut on_end: impl FnMut(Ended<J, T>) -> ControlFlow<()>,
    ) -> Result<(), Stop> {
        let mut jobs = jobs.into_iter().peekable();
        let start = Instant::now();
        let count = jobs.size_hint().1.unwrap_or(usize::MAX);
        let mut ready = BTreeMap::new();
        let mut ended = 0;
        let mut slowest = Duration::ZERO;
        let mut result = Ok(());

        while result.is_ok() && (jobs.peek().is_some() || !self.running.is_empty()) {
            self.status = Some(status::describe(ended, count, start.elapsed(), self.deadline));
            match self.step(&mut jobs) {
                Ok(None) => {}
                Ok(Some((number, end))) => {
                    slowest = slowest.max(end.elapsed);
                    ready.insert(number, end);
                    ended += 1;
                }
                Err(stop) => {
                    if stop == Stop::Time && ended > 0 {
                        ready.extend(self.hung((slowest * HUNG_FACTOR).max(HUNG_MIN)));
                    }
                    self.retain(|_| false);
                    result = Err(stop);
                }
            }
            self.early_progress.clear();

            let missing = self.running.keys().next().copied().unwrap_or(u128::MAX);
            let mut next = ready.extract_if(..missing, |_, _| true);
            if next.try_for_each(|(_, end)| on_end(end)).is_break() {
                self.retain(|_| false);
                break;
            }
        }
        self.executor.frontend.show_status(None);
        result
    }

    /// Executes the jobs of `wanted` that are not in progress, in order, and cancels all others.
    /// Returns the first that ends. `wanted` must not be empty.
    pub fn first_of(&mut self, wanted: &[J]) -> Result<Ended<J, T>, Stop>
    where
        J: PartialEq,
    {
        loop {
            if let Some(end) = self.advance(wanted)? {
                return Ok(end);
            }
        }
    }

    /// Returns the next event of `job`. Meanwhile, executes the jobs in `later` on the remaining cores, and
    /// cancels all others. `status` gets their progress that has not been requested yet, and returns [`Self::status`].
    pub fn next_event(
        &mut self,
        job: &J,
        later: &[J],
        status: impl Fn(&[(J, Progress)]) -> (u8, String),
    ) -> Result<JobEvent<T>, Stop>
    where
        J: PartialEq,
    {
        loop {
            if let Some(index) = self.early_progress.iter().position(|(other, _)| other == job) {
                return Ok(JobEvent::Progress(self.early_progress.remove(index).1));
            } else if let Some(index) = self.early_results.iter().position(|end| end.job == *job) {
                return Ok(JobEvent::Ended(self.early_results.remove(index).outcome));
            }

            self.status = Some(status(&self.early_progress));
            let mut wanted = Vec::from_iter([job].into_iter().chain(later).cloned());
            wanted.retain(|it| self.early_results.iter().all(|end| end.job != *it));
            let end = self.advance(&wanted)?;
            self.early_results.extend(end);
        }
    }

    /// Like [`Self::first_of`], but returns after any event.
    fn advance(&mut self, wanted: &[J]) -> Result<Option<Ended<J, T>>, Stop>
    where
        J: PartialEq,
    {
        self.retain(|job| wanted.contains(job));
        let is_new = |job: &&J| self.running.values().all(|(other, _)| other != *job);
        let new = Vec::from_iter(wanted.iter().filter(is_new).cloned());
        Ok(self.step(&mut new.into_iter().peekable())?.map(|(_, end)| end))
    }

    /// Starts jobs while there is capacity, and waits for one event.
    fn step(
        &mut self,
        jobs: &mut Peekable<impl Iterator<Item = J>>,
    ) -> Result<Option<Numbered<J, T>>, Stop> {
        if self.deadline.is_some_and(|end| Instant::now() >= end) {
            return Err(Stop::Time);
        }
        while let Some(job) = jobs.next_if(|_| self.backend.reserve()) {
            self.backend.start(self.next_number, job.clone()).map_err(Stop::Error)?;
            self.running.insert(self.next_number, (job, Instant::now()));
            self.next_number += 1;
        }

        if let Some((percent, text)) = self.status.as_ref().filter(|_| self.shown.elapsed() >= TICK)
        {
            self.executor.frontend.show_status(Some((self.started.elapsed(), *percent, text)));
            self.shown = Instant::now();
        }

        let interrupt = self.executor.interrupt.as_ref().map(|it| it.as_fd());
        match self.backend.wait(TICK, interrupt).map_err(Stop::Error)? {
            PoolEvent::Ended(number, outcome, elapsed) => {
                let job = self.running.remove(&number);
                return Ok(job.map(|(job, _)| (number, Ended { job, outcome, elapsed })));
            }
            PoolEvent::Progress(number, progress) => {
                let job = self.running.get(&number).cloned();
                self.early_progress.extend(job.map(|(job, _)| (job, progress)));
            }
            PoolEvent::Timeout => {}
            PoolEvent::Interrupt => return Err(Stop::Interrupt),
        }
        Ok(None)
    }

    /// Returns the jobs that have been running for longer than `limit`, as if they had timed out.
    fn hung(&self, limit: Duration) -> impl Iterator<Item = Numbered<J, T>> {
        let late = self.running.iter().filter(move |(_, (_, start))| start.elapsed() > limit);
        late.map(|(number, (job, start))| {
            let elapsed = Duration::from_secs(start.elapsed().as_secs());
            let outcome = ChildOutcome::Failed(ChildFailure::Hung(elapsed), String::new());
            (*number, Ended { job: job.clone(), outcome, elapsed })
        })
    }

    fn retain(&mut self, is_wanted: impl Fn(&J) -> bool) {
        let unwanted = self.running.extract_if(.., |_, (job, _)| !is_wanted(job));
        unwanted.for_each(|(number, _)| self.backend.cancel(number));
    }
}

impl<J, T> Drop for Pool<'_, J, T> {
    fn drop(&mut self) {
        self.running.keys().for_each(|number| self.backend.cancel(*number));
        self.executor.frontend.show_status(None);
    }
}
