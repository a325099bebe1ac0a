//! Capped exponential backoff with jitter.
//!
//! Existing crates do not fit: `backon` 1.6 uses `fastrand` and cannot express the reference
//! system's formula (it picks one to two times the capped delay), and `tower` seeds its generator
//! from std's hash keys.

use std::time::Duration;

use crate::RandomGenerator;

/// A retry schedule. The delay before attempt n + 1 is `base` plus a random duration of up to
/// `jitter` · min(`base` · 2ⁿ⁻¹, `cap`). With the reference system's 150 ms, 2 s, 6 attempts and
/// jitter 3, the delays total 0.75 to 13.5 s. The fields match that system's `WithRetry`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Backoff {
    /// The minimum delay, and the initial value of the exponential term.
    pub base: Duration,
    /// The maximum of the exponential term.
    pub cap: Duration,
    /// Factor for the random part: 0 or less disables it, 1 adds up to the exponential term, and 3
    /// up to three times that.
    pub jitter: f64,
    /// Maximum number of attempts, including the first.
    pub tries: u32,
}

impl Backoff {
    /// Returns the delay after `tried` attempts, or `None` if no attempts are left.
    pub fn delay(&self, tried: u32, random: &mut RandomGenerator) -> Option<Duration> {
        if tried >= self.tries {
            return None;
        }
        let doublings = tried.saturating_sub(1).min(31);
        let doubled = self.base.saturating_mul(1 << doublings);
        let most = doubled.min(self.cap).as_secs_f64() * self.jitter.max(0.0);
        let random_part =
            Duration::try_from_secs_f64(most * random.unit()).unwrap_or(Duration::MAX);
        Some(self.base.saturating_add(random_part))
    }
}
