//! Deadlines: one instant limits all waits of a request, so that timeouts cannot add up.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

/// The instant at which to stop waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deadline(Instant);

/// Error: the operation did not complete before its deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("deadline exceeded")]
pub struct DeadlinePassed;

impl Deadline {
    pub fn after(time: Duration) -> Self {
        Self(after(time))
    }

    /// Returns the earlier of this deadline and `time` from now, for example for one of several
    /// attempts.
    #[must_use]
    pub fn at_most(self, time: Duration) -> Self {
        self.min(Self::after(time))
    }

    /// Returns the remaining time, or zero if the deadline has passed.
    pub fn remaining(self) -> Duration {
        self.0.saturating_duration_since(Instant::now())
    }

    pub fn is_over(self) -> bool {
        self.remaining().is_zero()
    }

    /// Awaits `work` until the deadline. A future that is ready on its first poll always succeeds.
    ///
    /// # Errors
    ///
    /// Drops `work` and returns [`DeadlinePassed`] at the deadline.
    pub async fn bound<F: Future>(self, work: F) -> Result<F::Output, DeadlinePassed> {
        timeout_at(self.0, work).await.map_err(|_| DeadlinePassed)
    }
}

impl From<Instant> for Deadline {
    fn from(instant: Instant) -> Self {
        Self(instant)
    }
}

/// Returns the instant `time` from now, or a far-future instant on overflow.
pub(crate) fn after(time: Duration) -> Instant {
    let now = Instant::now();
    now.checked_add(time).unwrap_or_else(|| now + FAR)
}

const FAR: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);
