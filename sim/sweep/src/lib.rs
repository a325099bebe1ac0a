//! Runs scenarios with many seeds in parallel, each run in its own child process.
//!
//! | module | contents |
//! |---|---|
//! | `scenario` | an opened scenario |
//! | `grid` | the set and order of runs, and sharding |
//! | `pool` | the interface of executors, and the local one |
//! | [`cluster`] | the executor on Kubernetes |
//! | `outcome` | converts a child's result to the outcome of a run |
//! | [`experiments`] | runs the experiments of one scenario, and reproduces their failures |
//! | [`shrink`] | executes the runs of a shrinking search |
//! | [`causality`] | the runs of a causality analysis |
//! | [`finding`] | decides whether a saved finding is fixed |
//! | `merge` | combines the outputs of shards |
//! | `replay` | the runs that are repeated to detect nondeterminism |
//!
//! Outcomes are reported in [`SweepGrid`] order regardless of completion order, so a sweep's result
//! does not depend on the number of jobs. A hung run delays the reporting of later runs, but not
//! their execution.
//!
//! Out of scope: opening scenarios, aggregating outcomes (`squall_record::sweep`), and output.

pub mod causality;
pub mod cluster;
pub mod experiments;
pub mod finding;
mod grid;
mod merge;
mod outcome;
mod pool;
mod replay;
mod scenario;
pub mod shrink;

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use squall_explore::isolated::PoolEvent;
use squall_record::sweep::{SweepEnding, SweepOutcome};

pub use grid::{GridError, SeedRange, SweepGrid, SweepRun, SweepShard};
pub use merge::ShardMerger;
pub use outcome::{ChildRunResult, outcome};
pub use pool::{LocalPool, RunEvent, RunPool};
pub use replay::{ReplaySample, repeat};
pub use scenario::SweepScenario;

/// Interval between [`SweepUpdate::Tick`] updates.
const TICK: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub struct SweepSettings {
    /// Real time after which no new run is started. Runs in progress finish.
    pub time: Option<Duration>,
    /// Whether to stop at the first failing run, ordered by seed and then by scenario.
    pub until_failure: bool,
}

/// A progress update from a running sweep.
#[derive(Debug)]
pub enum SweepUpdate<'a> {
    Outcome(&'a SweepOutcome),
    Tick,
}

/// Executes the runs in `range` of `grid` in `pool`. `on_update` receives the outcomes in order and
/// can stop the sweep. The sweep also stops when `interrupt` becomes readable.
///
/// # Errors
///
/// Returns the first error of the pool.
pub fn run(
    pool: &mut dyn RunPool,
    scenarios: &[SweepScenario],
    grid: &SweepGrid,
    range: Range<u128>,
    settings: &SweepSettings,
    interrupt: BorrowedFd<'_>,
    mut on_update: impl FnMut(SweepUpdate<'_>) -> ControlFlow<()>,
) -> Result<SweepEnding, String> {
    let started = Instant::now();
    let is_late = || settings.time.is_some_and(|time| started.elapsed() >= time);
    let mut ready = BTreeMap::new();
    let (mut next, mut reported, mut end) = (range.start, range.start, range.end);
    let mut ending = SweepEnding::Complete;
    loop {
        while next < end && pool.has_capacity() {
            if is_late() {
                (end, ending) = (next, SweepEnding::Time);
                break;
            }
            pool.start(next, grid.item(next))?;
            next += 1;
        }
        match pool.wait(Instant::now() + TICK, interrupt)? {
            PoolEvent::Ended((number, wall), ended) => {
                if settings.until_failure && outcome::is_failure(&ended) {
                    // Earlier runs continue, because one of them may also fail and would then be
                    // the first failure.
                    end = end.min(number + 1);
                    ending = SweepEnding::Failure;
                    pool.cancel_from(end);
                }
                ready.insert(number, (ended, wall));
            }
            PoolEvent::Timeout => {
                if on_update(SweepUpdate::Tick).is_break() {
                    return Ok(SweepEnding::Interrupted);
                }
            }
            PoolEvent::Interrupt => {
                ending = SweepEnding::Interrupted;
                pool.cancel_from(0);
            }
            PoolEvent::Empty => return Ok(ending),
        }
        // After an interrupt, missing outcomes never arrive, so report the remaining ones.
        let is_interrupted = matches!(ending, SweepEnding::Interrupted);
        while let Some(entry) = ready.first_entry()
            && (*entry.key() == reported || is_interrupted)
        {
            let (number, (ended, wall)) = entry.remove_entry();
            reported = number + 1;
            let SweepRun { scenario, seed } = grid.item(number);
            let outcome = scenarios[scenario].outcome(seed, &ended, wall);
            if number < end && on_update(SweepUpdate::Outcome(&outcome)).is_break() {
                return Ok(SweepEnding::Interrupted);
            }
        }
        if is_interrupted {
            return Ok(ending);
        }
    }
}
