//! Decides which threads are preempted, and after how many steps.
//!
//! One well-placed preemption is enough for a lost update, so a thread gets one, chosen uniformly
//! among its next steps (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees
//! of Finding Bugs"). The number of steps is unknown, so the bound is random too. A search costs
//! wall-clock time and a preemption delays a request, so they are frequent only:
//!
//! - at **thread creation**, for the first threads of a sandbox;
//! - under **CPU contention**, as on a real machine.
//!
//! Otherwise searches start at randomly chosen syscalls, with decreasing frequency.

use squall_fault::SeededRandom;

use super::SearchEnd;

/// Probability of attempting to preempt a new thread, and the thread count after which that
/// probability decays. The JVM starts about a dozen threads of its own.
const NEW_THREADS: (f64, u32) = (0.75, 12);
/// Like `NEW_THREADS`, for the creating thread. The count is 3 because Go's `main` runs on a thread
/// that has created three others. The probability is low because preempting a server's creating
/// thread only costs time.
const CREATOR_THREADS: (f64, u32) = (0.25, 3);
/// Possible upper bounds on the number of memory writes before a new thread is preempted. The Go
/// runtime makes thousands before `main`.
const FIRST_WRITES: [u64; 3] = [1 << 10, 6 << 10, 6 << 10];
/// Upper bound on the memory writes between a syscall and a preemption, as minimum and maximum
/// exponents of two.
const WRITES: (u64, u64) = (4, 11);
const FLAG_POLLS: (u64, u64) = (4, 10);
/// Probability that a preemption point is counted in reads of a yield flag (such as Python's GIL
/// drop request) instead of memory writes, if such flags are known.
const FLAG_POLL_PROBABILITY: f64 = 0.8;
/// Number of consecutive preemption attempts, as minimum and maximum exponents of two. Some races
/// need more than one preemption.
const BURST: (u64, u64) = (0, 2);
/// Number of syscalls before the first burst of preemption attempts, as minimum and maximum
/// exponents of two. The maximum grows by one per burst, up to `GAP_LOG_MAX`.
const GAP: (u64, u64) = (0, 8);
const GAP_LOG_MAX: u64 = 14;
/// Maximum number of memory writes or yield flag reads before a preemption under CPU contention.
const CONTENDED_STEPS: u64 = 1 << 11;

pub(super) struct PreemptionSchedule {
    random: SeededRandom,
    /// A counter that lowers the probability of preempting new threads. It grows by one per thread
    /// creation, and by much more per thread exit.
    age: u32,
    /// Syscalls left before the next burst of preemption attempts. `burst` is the number of
    /// attempts left in that burst.
    gap: u64,
    burst: u64,
    next_gap: (u64, u64),
}

impl PreemptionSchedule {
    pub(super) fn new(random: SeededRandom) -> Self {
        let mut schedule = Self { random, age: 0, gap: 0, burst: 0, next_gap: GAP };
        schedule.next_burst();
        schedule
    }

    /// Records a thread creation. Returns whether to attempt a preemption of the creator and of the
    /// new thread.
    pub(super) fn on_thread_created(&mut self) -> [bool; 2] {
        self.age = self.age.saturating_add(1);
        [CREATOR_THREADS, NEW_THREADS].map(|(share, first)| {
            self.random.chance(share * (f64::from(first) / f64::from(self.age)).min(1.0))
        })
    }

    /// Records a thread exit. Short-lived threads, such as one per request, indicate that startup
    /// is over.
    pub(super) fn on_thread_exited(&mut self) {
        self.age = self.age.saturating_add(NEW_THREADS.1 + self.age / 4);
    }

    /// Picks a preemption point at thread creation. `can_look` is true if the process's yield flags
    /// are known.
    pub(super) fn at_thread_start(&mut self, can_look: bool) -> SearchEnd {
        self.pick_flag_poll(can_look).unwrap_or_else(|| {
            let most = self.random.choose(&FIRST_WRITES);
            SearchEnd::Write(self.random.between(1, most))
        })
    }

    /// Picks a preemption point after this syscall, or returns `None` if no preemption is due.
    pub(super) fn at_syscall(&mut self, can_look: bool, is_contended: bool) -> Option<SearchEnd> {
        if is_contended {
            let steps = self.random.between(1, CONTENDED_STEPS);
            return Some(if can_look {
                SearchEnd::FlagPoll(steps)
            } else {
                SearchEnd::Write(steps)
            });
        }
        self.is_due().then(|| {
            self.pick_flag_poll(can_look)
                .unwrap_or_else(|| SearchEnd::Write(self.up_to_power(WRITES)))
        })
    }

    fn pick_flag_poll(&mut self, can_look: bool) -> Option<SearchEnd> {
        let counts = can_look && self.random.chance(FLAG_POLL_PROBABILITY);
        counts.then(|| SearchEnd::FlagPoll(self.up_to_power(FLAG_POLLS)))
    }

    fn is_due(&mut self) -> bool {
        if self.gap > 0 {
            self.gap -= 1;
            return false;
        }
        self.burst -= 1;
        if self.burst == 0 {
            self.next_burst();
        }
        true
    }

    fn next_burst(&mut self) {
        self.burst = self.up_to_power(BURST);
        self.gap = self.up_to_power(self.next_gap);
        self.next_gap.1 = GAP_LOG_MAX.min(self.next_gap.1 + 1);
    }

    /// Returns a number between 1 and a random power of two, so that small and large magnitudes are
    /// equally likely.
    fn up_to_power(&mut self, (log_min, log_max): (u64, u64)) -> u64 {
        let most = 1 << self.random.between(log_min, log_max);
        self.random.between(1, most)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule() -> PreemptionSchedule {
        PreemptionSchedule::new(SeededRandom::new(1, "test"))
    }

    #[test]
    fn only_a_few_of_many_short_lived_threads_are_selected_for_preemption() {
        let mut schedule = schedule();
        let request = |_: &u32| {
            let [_, is_chosen] = schedule.on_thread_created();
            schedule.on_thread_exited();
            is_chosen
        };
        assert!((1..16).contains(&(0..1_000).filter(request).count()));
    }

    #[test]
    fn most_long_lived_threads_are_selected_for_preemption() {
        let mut schedule = schedule();
        assert!((0..16).filter(|_| schedule.on_thread_created()[1]).count() > 8);
    }

    #[test]
    fn preemption_rate_at_syscalls_decays_but_stays_above_zero() {
        let mut schedule = schedule();
        let [early, late] = [1_000, 100_000]
            .map(|calls| (0..calls).filter_map(|_| schedule.at_syscall(false, false)).count());
        // A constant rate would give a hundred times as many.
        assert!(late > 10 && late < 25 * early, "{early} {late}");
    }
}
