//! Load shedding: limits concurrent requests and rejects further ones immediately. Also supports
//! draining at shutdown.
//!
//! Out of scope: queueing and adaptive limits.
//!
//! Modelled on the reference system's `WithLoadShedding`, which checks and increments
//! non-atomically and so admits too many. This version uses a tokio semaphore. `tower`'s
//! `ConcurrencyLimit` with `LoadShed` is equivalent but requires a `Service`.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A limit on the number of requests in flight.
#[derive(Clone, Debug)]
pub struct LoadShedder {
    limit: u32,
    permits: Arc<Semaphore>,
}

/// A permit for one request, released on drop. Hold it until the response body has been sent.
#[must_use = "the permit is released as soon as it is dropped"]
#[derive(Debug)]
pub struct ShedderPermit {
    _permit: OwnedSemaphorePermit,
}

/// Error: the concurrency limit is reached, so the request was not started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many requests: {limit} are already in progress")]
pub struct ShedderFull {
    pub limit: usize,
}

impl LoadShedder {
    pub fn new(limit: usize) -> Self {
        let limit = limit.min(Semaphore::MAX_PERMITS);
        let limit = u32::try_from(limit).unwrap_or(u32::MAX); // `acquire_many` takes a u32
        Self { limit, permits: Arc::new(Semaphore::new(limit as usize)) }
    }

    /// Atomically acquires a permit without waiting.
    ///
    /// # Errors
    ///
    /// Returns [`ShedderFull`] if no permit is available.
    pub fn try_enter(&self) -> Result<ShedderPermit, ShedderFull> {
        let permit = self.permits.clone().try_acquire_owned();
        permit
            .map(|permit| ShedderPermit { _permit: permit })
            .map_err(|_| ShedderFull { limit: self.limit as usize })
    }

    /// Returns the number of permits in use, for metrics. Equals the limit while
    /// [`LoadShedder::drain`] is waiting.
    pub fn in_flight(&self) -> usize {
        self.limit as usize - self.permits.available_permits()
    }

    /// Waits until all permits are released, rejecting new requests until it returns or is dropped.
    /// Call it after the listener has closed, and with a deadline.
    pub async fn drain(&self) {
        let all = self.permits.acquire_many(self.limit).await;
        assert!(all.is_ok(), "the semaphore is never closed");
    }
}
