//! Scenarios by seeds: each run in a child of its own, on as many cores as are given.
//!
//! | module | idea |
//! |---|---|
//! | `grid` | which runs there are, in which order, and which are this machine's |
//! | `outcome` | what came of one run: a line of JSON |
//! | `distribution` | how a figure is spread over many runs |
//! | `tally` | what came of many, on one machine or on several |
//! | `confidence` | what that says about all runs that there could be |
//! | `allowance` | failures that a scenario knows of |
//!
//! Outcomes come in the order of the [`SweepGrid`], whoever is ready first: the result of a sweep follows
//! from its scenarios and seeds, not from the number of its jobs. An outcome waits for those before
//! it, so a run that hangs holds back what is shown, not what is done.
//!
//! Deliberately absent: how a run is made (the closure that is passed in knows), files, terminals.

mod allowance;
mod confidence;
mod distribution;
mod grid;
mod outcome;
mod tally;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::{ControlFlow, Range};
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use crate::isolated::{ChildLimits, ChildOutcome, ChildPool, ForkError, PoolEvent};

pub use allowance::{AllowedRuns, FailureAllowance};
pub use confidence::FailingShare;
pub use distribution::{FigureDistribution, HistogramBin, is_meant};
pub use grid::{BadGrid, SeedRange, SweepGrid, SweepRun, SweepShard};
pub use outcome::{FindingKind, PlayedRun, SweepFinding, SweepOutcome, SweepVerdict, label};
pub use tally::{
    DistinctFailure, SweepEnding, SweepRunKey, SweepSummary, SweepTally, VerdictCounts,
};

/// How often a sweep tells that it is still there.
const TICK: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub struct SweepSettings {
    pub jobs: NonZeroUsize,
    pub limits: ChildLimits,
    /// Real time after which no run is started any more; those that are at work end.
    pub time: Option<Duration>,
    /// Whether the first failure, in the order of the grid, is the end.
    pub until_failure: bool,
}

/// What a sweep tells while it goes on.
#[derive(Debug)]
pub enum SweepUpdate<'a> {
    Outcome(&'a SweepRun, &'a ChildOutcome<PlayedRun>, Duration),
    Tick,
}

/// Plays the runs `range` of a grid. `play` makes one run, in a child; `tell` is given what comes
/// of each, in order, and may end the sweep. It is over, too, when there is something to read
/// from `interrupt`. No child is left.
///
/// # Errors
///
/// [`ForkError`] if there can be no children.
pub fn run(
    grid: &SweepGrid,
    range: Range<u128>,
    settings: &SweepSettings,
    interrupt: Option<BorrowedFd<'_>>,
    play: impl Fn(&SweepRun) -> PlayedRun,
    mut tell: impl FnMut(SweepUpdate<'_>) -> ControlFlow<()>,
) -> Result<SweepEnding, ForkError> {
    let began = Instant::now();
    let is_late = || settings.time.is_some_and(|time| began.elapsed() >= time);
    let mut pool = ChildPool::new(settings.limits);
    let mut ready = BTreeMap::new();
    let (mut next, mut told, mut end) = (range.start, range.start, range.end);
    let mut ending = SweepEnding::Complete;
    loop {
        while next < end && pool.len() < settings.jobs.get() {
            if is_late() {
                (end, ending) = (next, SweepEnding::Time);
                break;
            }
            let item = grid.item(next);
            pool.start((next, Instant::now()), || play(&item))?;
            next += 1;
        }
        match pool.wait(Some(Instant::now() + TICK), interrupt)? {
            PoolEvent::Ended((number, since), ended) => {
                if settings.until_failure && outcome::is_failure(&ended) {
                    // Those before it may fail as well, and are then the first.
                    end = end.min(number + 1);
                    ending = SweepEnding::Failure;
                    pool.retain(|(number, _)| *number < end);
                }
                ready.insert(number, (ended, since.elapsed()));
            }
            PoolEvent::Time => {
                if tell(SweepUpdate::Tick).is_break() {
                    return Ok(SweepEnding::Interrupted);
                }
            }
            PoolEvent::Interrupt => {
                ending = SweepEnding::Interrupted;
                pool.retain(|_| false);
            }
            PoolEvent::Nobody => return Ok(ending),
        }
        // After an interrupt nobody comes to fill the gaps.
        let is_over = matches!(ending, SweepEnding::Interrupted);
        while let Some(entry) = ready.first_entry()
            && (*entry.key() == told || is_over)
        {
            let (number, (ended, wall)) = entry.remove_entry();
            told = number + 1;
            if number < end
                && tell(SweepUpdate::Outcome(&grid.item(number), &ended, wall)).is_break()
            {
                return Ok(SweepEnding::Interrupted);
            }
        }
        if is_over {
            return Ok(ending);
        }
    }
}
