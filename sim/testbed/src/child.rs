//! Runs work in a forked child process, which can hang, abort or exhaust its memory without
//! affecting the parent.
//!
//! A child inherits everything that the parent has loaded, so it starts in milliseconds, and
//! process-wide state cannot leak from one job to the next.
//!
//! `fork` copies only the calling thread, so a lock that another thread holds stays locked in the
//! child. In a process with other threads, such as a test binary, a deadlocked child is therefore
//! killed and forked again. Only the last attempt produces a result. The work must not borrow from
//! the stack of another thread, because glibc reuses those stacks in the child.
//!
//! Children are killed when the parent dies for any reason. They ignore SIGINT, SIGTERM and SIGHUP,
//! which a terminal sends to the whole process group, so that the parent controls their shutdown.
//!
//! Out of scope: the work itself and its scheduling order.

mod deadlock;
mod outcome;
mod pool;
mod progress;
mod sys;

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use outcome::{ChildFailure, ChildOutcome, ChildSettings, ForkError};
pub use pool::{ChildPool, PoolEvent};
pub use progress::{Progress, Reporter};

/// Runs `work` in a child process, and returns its result or the reason why it has none. Calls
/// `on_event` with each progress message, and with `None` after 500 ms without one.
pub fn run<T: Serialize + DeserializeOwned>(
    settings: ChildSettings,
    work: impl Fn(Reporter) -> T,
    mut on_event: impl FnMut(Option<Progress>),
) -> Result<T, String> {
    let mut pool = ChildPool::new(settings, |(): &(), reporter| work(reporter));
    pool.start(0, ()).map_err(|error| error.to_string())?;

    loop {
        match pool.wait(Duration::from_millis(500), None).map_err(|error| error.to_string())? {
            PoolEvent::Ended(_, outcome, _) => return outcome.value(),
            PoolEvent::Progress(_, progress) => on_event(Some(progress)),
            PoolEvent::Timeout | PoolEvent::Interrupt => on_event(None),
        }
    }
}
