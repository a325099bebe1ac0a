//! The virtual time that a clock read takes.
//!
//! Computation takes no virtual time, so a program that measures it sees only the cost of its clock
//! reads. A calibration loop doubles its work until the clock advances by some threshold. To end
//! such loops, the step grows with the number of reads since the thread last blocked. Each step is
//! used twice, because either read may be the one that ends a measurement.
//!
//! A server may read the clock just as often for each request. Steps above [`BASE_MAX_NS`] are
//! therefore rate-limited.

/// The first step. It doubles every two reads, up to [`BASE_MAX_NS`].
const BASE_MIN_NS: u64 = 50;
const BASE_MAX_NS: u64 = 1_600;

/// The large steps repeat with this period, in reads. It is not a multiple of 3 or 4, because a
/// loop may read the clock between its measurements too, as `print` does in Python.
const PERIOD: u64 = 34;
const LARGE_STEPS: [LargeStep; 3] = [
    LargeStep { position: 18, step_ns: 12_800, refill_ns: 1_000_000 },
    LargeStep { position: 24, step_ns: 128_000, refill_ns: 50_000_000 },
    LargeStep { position: 30, step_ns: 1_280_000, refill_ns: 5_000_000_000 },
];
/// The capacity of the token bucket of each large step.
const TOKENS_MAX: u64 = 16;

struct LargeStep {
    /// The first of the two reads of each period that take this step.
    position: u64,
    step_ns: u64,
    /// The virtual time in which the step's bucket gains a token.
    refill_ns: u64,
}

/// A token bucket for each large step, represented by the time at which it will be full.
#[derive(Clone, Copy, Default)]
pub(super) struct StepBudget([u64; LARGE_STEPS.len()]);

impl StepBudget {
    /// Returns the step of a read that follows `reads` others since its thread last blocked.
    pub(super) fn take_step_ns(&mut self, reads: u64, now_ns: u64) -> u64 {
        for (large, full_ns) in LARGE_STEPS.iter().zip(&mut self.0) {
            if (reads % PERIOD) & !1 == large.position {
                // The first read of a pair requires the tokens for both.
                let needed = 2 - reads % 2;
                if full_ns.saturating_sub(now_ns) <= (TOKENS_MAX - needed) * large.refill_ns {
                    *full_ns = now_ns.max(*full_ns) + large.refill_ns;
                    return large.step_ns;
                }
            }
        }
        (BASE_MIN_NS << (reads / 2).min(16)).min(BASE_MAX_NS)
    }
}

/// Returns the additional time of a syscall after `polls` consecutive clock reads and yields. It
/// grows to 1 ms, so that busy-waiting needs few ptrace stops.
pub(super) fn busy_wait_ns(polls: u64) -> u64 {
    1_000 << (polls / 64).min(10)
}
