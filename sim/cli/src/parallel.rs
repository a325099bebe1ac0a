//! Executes runs in parallel child processes with a progress bar, for `squall sweep --table`,
//! `squall compare` and `squall why --causality`.
//!
//! Out of scope: other sweeps, which stream each result as it arrives (`squall_sweep`).

use std::collections::BTreeMap;
use std::error::Error;
use std::num::NonZeroUsize;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_explore::isolated::{ChildLimits, ChildOutcome, ChildPool, PoolEvent};
use squall_record::sweep::SweepOutcome;

use crate::exit::{CommandExit, inconclusive, simulator_error};
use crate::interrupt::InterruptSignal;
use crate::sweep::progress::SweepProgress;

/// Interval between progress updates.
const TICK: Duration = Duration::from_millis(500);

/// Returns the requested number of parallel jobs. Default: the number of cores.
pub(crate) fn jobs(requested: Option<NonZeroUsize>) -> NonZeroUsize {
    requested.unwrap_or_else(|| std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN))
}

/// Runs each item in a child process and returns the outcomes in order. Stops after the first item
/// for which `is_last` is true.
pub(crate) fn run_all<W, T: Serialize + DeserializeOwned>(
    work: &[W],
    jobs: NonZeroUsize,
    limits: ChildLimits,
    run: impl Fn(&W) -> T,
    is_last: impl Fn(&ChildOutcome<T>) -> bool,
) -> Result<Vec<ChildOutcome<T>>, CommandExit> {
    let mut progress = SweepProgress::new(work.len() as u64, None);
    run_batch(&mut progress, work, jobs, limits, run, is_last).inspect(|_| progress.clear())
}

/// Like [`run_all`], as one of several batches. Erases the progress bar only on an error.
pub(crate) fn run_batch<W, T: Serialize + DeserializeOwned>(
    progress: &mut SweepProgress,
    work: &[W],
    jobs: NonZeroUsize,
    limits: ChildLimits,
    run: impl Fn(&W) -> T,
    is_last: impl Fn(&ChildOutcome<T>) -> bool,
) -> Result<Vec<ChildOutcome<T>>, CommandExit> {
    let mut all = || -> Result<Option<Vec<ChildOutcome<T>>>, Box<dyn Error>> {
        let interrupt = InterruptSignal::new()?;
        let mut pool: ChildPool<usize, T> = ChildPool::new(limits);
        let (mut next, mut end) = (0, work.len());
        let mut ended = BTreeMap::new();
        let is_complete = loop {
            while pool.len() < jobs.get() && next < end {
                pool.start(next, || run(&work[next]))?;
                next += 1;
            }
            match pool.wait(Some(Instant::now() + TICK), Some(interrupt.as_fd()))? {
                PoolEvent::Ended(number, outcome) => {
                    if is_last(&outcome) {
                        // Let earlier items finish, because one of them may also satisfy `is_last`.
                        end = end.min(number + 1);
                        pool.retain(|number| *number < end);
                    }
                    progress.add_run(true); // failures are reported at the end
                    ended.insert(number, outcome);
                }
                PoolEvent::Timeout => {}
                PoolEvent::Interrupt => break false,
                PoolEvent::Empty => break true,
            }
            progress.show();
        };
        Ok(is_complete.then(|| ended.into_values().collect()))
    };
    let outcomes = all();
    if !matches!(outcomes, Ok(Some(_))) {
        progress.clear();
    }
    outcomes.map_err(simulator_error)?.ok_or_else(interrupted)
}

/// Reports that a signal stopped the command before it had a result.
pub(crate) fn interrupted() -> CommandExit {
    inconclusive("interrupted")
}

/// Returns the simulator error message of a run without a result.
pub(crate) fn error_message(outcome: &SweepOutcome) -> &str {
    let first = outcome.findings.first();
    first.map_or("", |finding| &finding.text)
}
