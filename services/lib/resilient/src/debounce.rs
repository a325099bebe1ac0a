//! Leading-edge debounce: only the first call of a burst runs, and the others get its result.
//!
//! Out of scope: trailing-edge debounce, which needs a timer.
//!
//! Modelled on the reference system's `WithDebounceFirst`. As there, even a suppressed call
//! restarts the quiet period, so continuous calls get the same result forever: use it for repeated
//! commands, not as a cache. Unlike there, calls that arrive while the first is running wait for
//! it. `tower`, `backon`, `governor` and `failsafe` have no debounce.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

/// Collapses each burst of calls into a single call.
#[derive(Debug)]
pub struct Debouncer<T> {
    quiet: Duration,
    /// The first call of the current burst. This is a tokio mutex because it is held while that
    /// call runs. Waiters acquire it in FIFO order.
    first: Mutex<Option<First<T>>>,
}

#[derive(Debug)]
struct First<T> {
    result: T,
    until: Instant,
}

impl<T: Clone> Debouncer<T> {
    /// Creates a debouncer. A burst ends after the duration `quiet` without calls.
    pub fn new(quiet: Duration) -> Self {
        Self { quiet, first: Mutex::new(None) }
    }

    /// Runs `work` if this is the first call of a burst, and otherwise returns the first call's
    /// result. If the running call is dropped, the next waiter runs its own `work`. `work` should
    /// have a timeout, because other callers wait for it.
    pub async fn call(&self, work: impl AsyncFnOnce() -> T) -> T {
        let mut first = self.first.lock().await;
        let result = match &*first {
            Some(first) if Instant::now() < first.until => first.result.clone(),
            _ => work().await,
        };
        *first = Some(First { result: result.clone(), until: crate::deadline::after(self.quiet) });
        result
    }
}
