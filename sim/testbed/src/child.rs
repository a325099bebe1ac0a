//! Executes a preliminary run in a child process, so that it cannot affect later runs.

use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_explore::isolated::{self, ChildLimits, ChildOutcome, ChildPool, ForkError, PoolEvent};
use squall_runner::RunError;

use crate::Frontend;

const LIMITS: ChildLimits =
    ChildLimits { real_time: Duration::from_secs(1_200), memory_bytes: 8 << 30 };

/// The real time between two updates of the status.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);

/// Replaces the percentage and the activity of the status.
type Report = Box<dyn Fn(u8, &str) + Send>;

/// Returns the result of `simulate`, or the reason why it has none.
pub(crate) fn run<T: Serialize + DeserializeOwned>(
    frontend: &dyn Frontend,
    status: &str,
    simulate: impl Fn(Report) -> Result<T, RunError>,
) -> Result<T, String> {
    let (sender, receiver) = UnixDatagram::pair().map_err(|error| error.to_string())?;
    let nonblocking = sender.set_nonblocking(true).and(receiver.set_nonblocking(true));
    nonblocking.map_err(|error| error.to_string())?;
    let (sender, start) = (Arc::new(sender), Instant::now());
    let work = || {
        // A test, or a command for a real platform, is not in a user namespace.
        squall_platform_simulated::become_root();
        let sender = sender.clone();
        // A status is dropped if the socket's buffer is full.
        let send = move |done, it: &str| drop(sender.send(&[&[done][..], it.as_bytes()].concat()));
        simulate(Box::new(send)).map_err(|error| error.to_string())
    };
    let (mut buffer, mut percent, mut activity) = ([0; 256], 0, status.to_owned());
    let show_status = || {
        while let Ok(length @ 1..) = receiver.recv(&mut buffer) {
            (percent, activity) = (buffer[0], String::from_utf8_lossy(&buffer[1..length]).into());
        }
        frontend.show_status(Some((start.elapsed(), percent, &activity)));
    };
    let mut pool = ChildPool::new(LIMITS);
    let outcome = match pool.start((), work) {
        Err(ForkError::Threads { .. }) => isolated::run_in_test(&LIMITS, work),
        started => started.and_then(|()| wait(&mut pool, show_status)),
    };
    frontend.show_status(None);
    outcome.map_err(|error| error.to_string())?.value().map_err(|(what, _)| what)?
}

fn wait<T: Serialize + DeserializeOwned>(
    pool: &mut ChildPool<(), T>,
    mut show_status: impl FnMut(),
) -> Result<ChildOutcome<T>, ForkError> {
    loop {
        match pool.wait(Some(Instant::now() + STATUS_INTERVAL), None)? {
            PoolEvent::Ended((), outcome) => return Ok(outcome),
            _ => show_status(),
        }
    }
}
