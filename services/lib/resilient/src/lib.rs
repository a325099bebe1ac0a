//! Resilience patterns that keep a service working when its dependencies fail.
//!
//! | module | purpose |
//! |---|---|
//! | [`backoff`] | exponential backoff with jitter |
//! | [`breaker`] | circuit breaker |
//! | [`deadline`] | one deadline for all waits of a request |
//! | [`debounce`] | leading-edge debounce |
//! | [`limiter`] | token-bucket rate limiter |
//! | [`random`] | random generator for jitter |
//! | [`mod@retry`] | retries with backoff and a deadline |
//! | [`shed`] | load shedding with a concurrency limit |
//!
//! Combine them by nesting. Put the timeout around each attempt, so that the breaker counts a
//! timeout as a failure. Put the breaker inside the retry, so that each attempt counts:
//!
//! ```
//! use std::time::Duration;
//!
//! use squall_resilient::{Backoff, CircuitBreaker, Deadline, BreakerError, DeadlinePassed, RandomGenerator, retry};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() {
//! # let mut responses = vec![Ok("balance"), Err("no route to host")];
//! # let mut send = async || responses.pop().unwrap_or(Err("gone"));
//! let breaker = CircuitBreaker::new(3, Duration::from_secs(1));
//! let mut random = RandomGenerator::from_seed(7);
//! let backoff = Backoff {
//!     base: Duration::from_millis(1),
//!     cap: Duration::from_millis(20),
//!     jitter: 1.0,
//!     tries: 6,
//! };
//! let deadline = Deadline::after(Duration::from_secs(10));
//! let response = retry(
//!     &backoff,
//!     deadline,
//!     &mut random,
//!     |error| !matches!(error, BreakerError::Open(_)),
//!     async || {
//!         let each = deadline.at_most(Duration::from_secs(2));
//!         let work = async { each.bound(send()).await.unwrap_or_else(|DeadlinePassed| Err("late")) };
//!         breaker.guard(|_| true, work).await
//!     },
//! );
//! // The first attempt fails and the second succeeds.
//! assert_eq!(response.await, Ok("balance"));
//! # }
//! ```
//!
//! All futures are cancel safe: dropping one releases its permit, ends its probe and stops its
//! work. Shared types take `&self` and check and update their state atomically. Time comes from
//! `tokio::time` and randomness from [`RandomGenerator`], so both are deterministic in simulation.
//!
//! Out of scope: HTTP, threads, background tasks, global state and `tower` layers. A `Service` for
//! each call would take more code than this crate.

pub mod backoff;
pub mod breaker;
pub mod deadline;
pub mod debounce;
pub mod limiter;
pub mod random;
pub mod retry;
pub mod shed;

pub use backoff::Backoff;
pub use breaker::{BreakerError, BreakerOpen, CircuitBreaker};
pub use deadline::{Deadline, DeadlinePassed};
pub use debounce::Debouncer;
pub use limiter::{RateLimit, RateLimited, RateLimiter};
pub use random::RandomGenerator;
pub use retry::{RetriesExhausted, retry};
pub use shed::{LoadShedder, ShedderFull, ShedderPermit};
