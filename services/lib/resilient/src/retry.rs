//! Retries with backoff and an overall deadline.
//!
//! The caller decides which errors are safe to retry. `backon` limits only the sum of its sleeps,
//! not the attempts' duration, and `tower` has no overall deadline.

use tokio::time::sleep;

use crate::{Backoff, Deadline, RandomGenerator};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("gave up after {tries} attempts: {last}")]
pub struct RetriesExhausted<E> {
    pub tries: u32,
    pub last: E,
}

/// Calls `attempt` until it succeeds. The first attempt is always made, even after the deadline. A
/// running attempt is not interrupted; use [`Deadline::bound`] for that. Cancel safe.
///
/// # Errors
///
/// Returns the last error if it is not retryable, no attempts are left, or the next one would start
/// after the deadline.
pub async fn retry<T, E>(
    backoff: &Backoff,
    deadline: Deadline,
    random: &mut RandomGenerator,
    is_retryable: impl Fn(&E) -> bool,
    mut attempt: impl AsyncFnMut() -> Result<T, E>,
) -> Result<T, RetriesExhausted<E>> {
    let mut tries = 0;
    loop {
        let last = match attempt().await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        tries += 1;
        match backoff.delay(tries, random) {
            Some(delay) if is_retryable(&last) && delay < deadline.remaining() => {
                sleep(delay).await;
            }
            _ => return Err(RetriesExhausted { tries, last }),
        }
    }
}
