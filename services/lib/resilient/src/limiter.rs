//! A token-bucket rate limiter, which admits bursts up to its capacity and a steady rate over time.
//!
//! Tokens accrue continuously and are computed on each call with integer arithmetic, so any
//! interval admits at most capacity + rate × time calls. Refilling at ticks, as the reference
//! system does, admits up to one extra `fill` around a tick. Out of scope: queueing, per-key limits
//! and a refill task.
//!
//! The fields match the reference system's `WithRateLimiter`. `governor` 0.10 uses the CPU clock
//! (`quanta`) or std's, which tests cannot pause, and adds `parking_lot`, `dashmap` and a timer
//! thread. `tower`'s limiter uses fixed windows (twice the rate at their edges) and needs a worker
//! task to be shared.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RateLimit {
    /// The bucket size, and thus the maximum burst. The bucket starts full.
    pub capacity: u32,
    /// Tokens added per `period`. 0 disables refilling.
    pub fill: u32,
    /// The refill period. Zero disables the limit.
    pub period: Duration,
}

#[derive(Debug)]
pub struct RateLimiter {
    rate: RateLimit,
    bucket: Mutex<Bucket>,
}

/// Error: the bucket is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("rate limit exceeded; retry in {} ms", wait.as_millis())]
pub struct RateLimited {
    /// Time until the next token is available, or [`Duration::MAX`] if none will be.
    pub wait: Duration,
}

impl RateLimiter {
    pub fn new(rate: RateLimit) -> Self {
        let bucket = Mutex::new(Bucket { credit: rate.full(), at: Instant::now() });
        Self { rate, bucket }
    }

    /// Atomically takes a token.
    ///
    /// # Errors
    ///
    /// Returns [`RateLimited`] if the bucket is empty.
    pub fn take(&self) -> Result<(), RateLimited> {
        let rate = &self.rate;
        let price = rate.period.as_nanos();
        let mut bucket = self.bucket.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let flowed = now.saturating_duration_since(bucket.at).as_nanos();
        let credit =
            bucket.credit.saturating_add(flowed.saturating_mul(rate.fill.into())).min(rate.full());
        *bucket = Bucket { credit, at: now };
        match credit.checked_sub(price) {
            Some(left) => {
                bucket.credit = left;
                Ok(())
            }
            None => Err(RateLimited { wait: rate.time_for(price - credit) }),
        }
    }
}

/// The state of a token bucket. To avoid rounding errors, credit is an integer: it grows by `fill`
/// per nanosecond, and a token costs `period` in nanoseconds.
#[derive(Debug)]
struct Bucket {
    credit: u128,
    at: Instant,
}

impl RateLimit {
    fn full(&self) -> u128 {
        self.period.as_nanos().saturating_mul(self.capacity.into())
    }

    /// Returns the time needed to accrue `credit`.
    fn time_for(&self, credit: u128) -> Duration {
        match self.fill {
            _ if self.capacity == 0 => Duration::MAX,
            0 => Duration::MAX,
            fill => {
                let nanos = credit.div_ceil(fill.into());
                Duration::from_nanos(nanos.try_into().unwrap_or(u64::MAX))
            }
        }
    }
}
