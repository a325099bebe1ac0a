//! Executes a preliminary run in a child process, so that it cannot affect later runs.

use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_explore::isolated::{self, ChildLimits, ChildOutcome, ChildPool, ForkError, PoolEvent};
use squall_runner::RunError;

use crate::Frontend;

const LIMITS: ChildLimits =
    ChildLimits { real_time: Duration::from_secs(1_200), memory_bytes: 8 << 30 };

/// The real time after which the status is shown.
const STATUS_DELAY: Duration = Duration::from_secs(2);

/// Returns the result of `simulate`, or the reason why it has none.
pub(crate) fn run<T: Serialize + DeserializeOwned>(
    frontend: &dyn Frontend,
    status: &str,
    simulate: impl Fn() -> Result<T, RunError>,
) -> Result<T, String> {
    let work = || {
        // A test, or a command for a real platform, is not in a user namespace.
        squall_platform_simulated::become_root();
        simulate().map_err(|error| error.to_string())
    };
    let mut pool = ChildPool::new(LIMITS);
    let outcome = match pool.start((), work) {
        Err(ForkError::Threads { .. }) => isolated::run_in_test(&LIMITS, work),
        started => started.and_then(|()| wait(&mut pool, || frontend.show_status(status))),
    };
    outcome.map_err(|error| error.to_string())?.value().map_err(|(what, _)| what)?
}

fn wait<T: Serialize + DeserializeOwned>(
    pool: &mut ChildPool<(), T>,
    show_status: impl Fn(),
) -> Result<ChildOutcome<T>, ForkError> {
    let mut status_at = Some(Instant::now() + STATUS_DELAY);
    loop {
        if let PoolEvent::Ended((), outcome) = pool.wait(status_at, None)? {
            return Ok(outcome);
        } else if status_at.take().is_some() {
            show_status();
        }
    }
}
