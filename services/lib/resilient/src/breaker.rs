//! A circuit breaker: after several consecutive failures it rejects calls for a while, then allows
//! one probe.
//!
//! Out of scope: windowed error rates and timers. The state changes only during calls.
//!
//! Modelled on the reference system's `WithCircuitBreaker`, without its race and its release of all
//! waiting calls at once. `failsafe` 1.3 (last released July 2024) admits every call while
//! half-open, uses std's clock, which tests cannot pause, and depends on rand 0.8's thread-local
//! generator. `tower` has no breaker.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Counts consecutive failures and rejects calls while open.
///
/// A closed breaker admits all calls. It opens after `failures` consecutive failures. After the
/// cooldown it admits one probe and rejects other calls until the probe's result closes or reopens
/// it.
#[derive(Debug)]
pub struct CircuitBreaker {
    failures: u32,
    rest: Duration,
    state: Mutex<State>,
}

/// An admitted call. Report its result with [`GuardedCall::succeeded`] or [`GuardedCall::failed`].
///
/// Dropping it without a result counts as neither. If it was the probe, the next call becomes the
/// probe.
#[must_use = "the call is not counted unless its result is reported"]
#[derive(Debug)]
pub struct GuardedCall<'a> {
    breaker: &'a CircuitBreaker,
    era: u64,
}

/// Error: the breaker is open, so the call was not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("service unreachable: the circuit breaker is open; retry in {} ms", wait.as_millis())]
pub struct BreakerOpen {
    /// Remaining cooldown; zero while a probe is in flight.
    pub wait: Duration,
}

/// A snapshot of a breaker's state; see [`CircuitBreaker::status`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BreakerStatus {
    Closed,
    /// Calls are rejected for `wait`. If it is zero, the next call is the probe.
    Open {
        wait: Duration,
    },
    /// Calls are rejected until the probe completes.
    HalfOpen,
}

/// The error of a guarded call: rejected by the breaker, or failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BreakerError<E> {
    #[error(transparent)]
    Open(#[from] BreakerOpen),
    #[error("{0}")]
    Failed(E),
}

impl CircuitBreaker {
    /// Creates a breaker that opens for the duration `rest` after `failures` consecutive failures.
    /// The reference system uses 3 and 1s.
    pub fn new(failures: u32, rest: Duration) -> Self {
        Self {
            failures,
            rest,
            state: Mutex::new(State { era: 0, phase: Phase::Closed { failures: 0 } }),
        }
    }

    /// Atomically admits one call.
    ///
    /// # Errors
    ///
    /// Returns [`BreakerOpen`] during the cooldown or while a probe is in flight.
    pub fn enter(&self) -> Result<GuardedCall<'_>, BreakerOpen> {
        let mut state = self.state();
        match state.phase {
            Phase::Closed { .. } => {}
            Phase::Probing => {
                return Err(BreakerOpen { wait: Duration::ZERO });
            }
            Phase::Open { until } => {
                let wait = until.saturating_duration_since(Instant::now());
                if !wait.is_zero() {
                    return Err(BreakerOpen { wait });
                }
                state.transition(Phase::Probing);
            }
        }
        Ok(GuardedCall { breaker: self, era: state.era })
    }

    /// Returns the current state, for metrics or a check before queueing. It may change at any
    /// time; only [`CircuitBreaker::enter`] admits a call.
    pub fn status(&self) -> BreakerStatus {
        match self.state().phase {
            Phase::Closed { .. } => BreakerStatus::Closed,
            Phase::Probing => BreakerStatus::HalfOpen,
            Phase::Open { until } => {
                BreakerStatus::Open { wait: until.saturating_duration_since(Instant::now()) }
            }
        }
    }

    /// Runs `work` if the breaker admits it. Errors for which `is_failure` returns false, such as a
    /// rejected bad request, count as successes. Put timeouts inside `work`, because a dropped call
    /// is not counted.
    ///
    /// # Errors
    ///
    /// Returns [`BreakerError::Open`] if the call was rejected, or the error of `work`.
    pub async fn guard<T, E>(
        &self,
        is_failure: impl Fn(&E) -> bool,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, BreakerError<E>> {
        let call = self.enter()?;
        let result = work.await;
        match &result {
            Err(error) if is_failure(error) => call.failed(),
            _ => call.succeeded(),
        }
        result.map_err(BreakerError::Failed)
    }

    /// Locks the state. Ignores mutex poisoning, because no code can panic while the state is
    /// partly updated.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl GuardedCall<'_> {
    pub fn succeeded(self) {
        let mut state = self.breaker.state();
        if state.era == self.era {
            match &mut state.phase {
                Phase::Closed { failures } => *failures = 0,
                _ => state.transition(Phase::Closed { failures: 0 }),
            }
        }
    }

    /// Records that the call failed or timed out.
    pub fn failed(self) {
        let mut state = self.breaker.state();
        if state.era == self.era {
            match &mut state.phase {
                Phase::Closed { failures } if *failures + 1 < self.breaker.failures => {
                    *failures += 1;
                }
                _ => {
                    let until = crate::deadline::after(self.breaker.rest);
                    state.transition(Phase::Open { until });
                }
            }
        }
    }
}

impl Drop for GuardedCall<'_> {
    /// If this call is the probe and has reported no result, lets the next call become the probe.
    /// Otherwise does nothing.
    fn drop(&mut self) {
        let mut state = self.breaker.state();
        if state.era == self.era && state.phase == Phase::Probing {
            state.transition(Phase::Open { until: Instant::now() });
        }
    }
}

#[derive(Debug)]
struct State {
    /// A generation counter, incremented at each state transition. A call's result is ignored if
    /// the counter has changed since the call started, so a slow call cannot undo a later
    /// transition.
    era: u64,
    phase: Phase,
}

#[derive(Debug, PartialEq)]
enum Phase {
    Closed { failures: u32 },
    Open { until: Instant },
    Probing,
}

impl State {
    fn transition(&mut self, phase: Phase) {
        self.era += 1;
        self.phase = phase;
    }
}
