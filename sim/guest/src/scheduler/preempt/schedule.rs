//! Decides which threads are preempted, and after how many steps.
//!
//! One well-placed preemption is enough for a lost update, so it is chosen uniformly among a
//! thread's next steps (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of
//! Finding Bugs"). The number of steps is unknown, so the bound is random too. A search costs real
//! time and a preemption delays a request, so they are frequent only:
//!
//! - at **thread creation**, for the first threads of a sandbox;
//! - under **CPU contention**, as on a real machine.
//!
//! Otherwise searches start at randomly chosen syscalls, with decreasing frequency. The budget
//! limits all searches except those under CPU contention.

use squall_fault::SeededRandom;

use super::budget::{SearchBudget, SearchEffort};
use super::{NextSearch, SearchEnd};

/// Probability of attempting to preempt a new thread, and the thread count after which that
/// probability decays. The JVM starts about a dozen threads of its own.
const NEW_THREADS: (f64, u32) = (0.75, 12);
/// Like `NEW_THREADS`, for the creating thread. The probability is low because preempting a server's
/// creating thread only costs time.
const CREATOR_THREADS: (f64, u32) = (0.25, 3);
/// The allowance of the first thread's creator, relative to that of other threads. Runtimes
/// initialize on that thread: Go 1.19 needs over 4,000 ptrace stops to reach `main`.
const MAIN_THREAD_WEIGHT: u64 = 4;
/// Upper bound on the memory writes before each preemption of a new thread, unless its allowance
/// covers more. A JVM or Rust thread makes hundreds before it runs the program's code.
const FIRST_WRITES: u64 = 1 << 11;
/// That bound for a search that starts at a syscall, as minimum and maximum exponents of two.
const WRITES: (u64, u64) = (4, 9);
const FLAG_POLLS: (u64, u64) = (4, 10);
/// Probability that a preemption point is counted in reads of a yield flag (such as Python's GIL
/// drop request) instead of memory writes, if such flags are known.
const FLAG_POLL_PROBABILITY: f64 = 0.8;
/// Maximum number of preemptions per search. Some races need more than one, and the first ones of a
/// new thread often occur in its runtime.
const PREEMPTIONS_MAX: u64 = 4;
/// Number of syscalls before the first search, as minimum and maximum exponents of two. The maximum
/// grows by one per search, up to `GAP_LOG_MAX`.
const GAP: (u64, u64) = (0, 4);
const GAP_LOG_MAX: u64 = 14;
/// Maximum number of memory writes or yield flag reads before a preemption under CPU contention.
const CONTENDED_STEPS: u64 = 1 << 11;
/// The allowance of a search under CPU contention, in ptrace stops.
const CONTENDED_STOPS: u64 = 4 * CONTENDED_STEPS;
/// The allowance of a search of shared memory, in ptrace stops.
const SHARED_STOPS: u64 = 1_024;
/// Upper bound on the sites that such a search counts, as minimum and maximum exponents of two.
const SHARED_SITES: (u64, u64) = (0, 4);
/// Likewise for the duration of its preemption. Most are short, because the thread often holds a lock.
const SHARED_DURATION_MS: (u64, u64) = (2, 4);

pub(super) struct PreemptionSchedule {
    random: SeededRandom,
    budget: SearchBudget,
    /// A counter that lowers the probability of preempting new threads. It grows by one per thread
    /// creation, and by much more per thread exit.
    age: u32,
    /// Syscalls left before the next search.
    gap: u64,
    next_gap: (u64, u64),
}

impl PreemptionSchedule {
    pub(super) fn new(effort: SearchEffort, random: SeededRandom) -> Self {
        let budget = SearchBudget::new(effort);
        let mut schedule = Self { random, budget, age: 0, gap: 0, next_gap: GAP };
        schedule.pick_gap();
        schedule
    }

    /// Records an intercepted syscall.
    pub(super) fn on_syscall(&mut self) {
        self.budget.credit_syscall();
    }

    /// Records a thread creation. Returns the searches for the new thread and for its creator.
    pub(super) fn on_thread_created(&mut self) -> [Option<NextSearch>; 2] {
        self.age = self.age.saturating_add(1);
        let age = self.age;
        let creator =
            if age == 1 { (NEW_THREADS, MAIN_THREAD_WEIGHT) } else { (CREATOR_THREADS, 1) };
        [(NEW_THREADS, 1), creator].map(|((share, first), weight)| {
            let is_chosen =
                self.random.chance(share * (f64::from(first) / f64::from(age)).min(1.0));
            let stops = if is_chosen { self.budget.withdraw_for_thread(weight) } else { None }?;
            let writes_log = stops.max(FIRST_WRITES).ilog2().into();
            Some(NextSearch::new(stops, PREEMPTIONS_MAX, (writes_log, writes_log)))
        })
    }

    /// Records a thread exit. Short-lived threads, such as one per request, indicate that startup
    /// is over.
    pub(super) fn on_thread_exited(&mut self) {
        self.age = self.age.saturating_add(NEW_THREADS.1 + self.age / 4);
    }

    /// Returns the search that starts after this syscall, if one is due and within the budget.
    pub(super) fn at_syscall(&mut self) -> Option<NextSearch> {
        if self.gap > 0 {
            self.gap -= 1;
            return None;
        }
        self.pick_gap();
        let stops = self.budget.withdraw()?;
        Some(NextSearch::new(stops, self.random.between(1, PREEMPTIONS_MAX), WRITES))
    }

    /// Returns the search for one preemption under CPU contention. `has_flags` is true if the
    /// process's yield flags are known.
    pub(super) fn under_contention(&mut self, has_flags: bool) -> NextSearch {
        let steps = self.random.between(1, CONTENDED_STEPS);
        let end = if has_flags { SearchEnd::FlagPoll(steps) } else { SearchEnd::Write(steps) };
        NextSearch { end: Some(end), ..NextSearch::new(CONTENDED_STOPS, 1, WRITES) }
    }

    /// Returns the search for one preemption at an access to shared memory.
    pub(super) fn for_shared_memory(&mut self) -> NextSearch {
        let end = SearchEnd::SharedAccess(self.up_to_power(SHARED_SITES));
        NextSearch { end: Some(end), ..NextSearch::new(SHARED_STOPS, 1, WRITES) }
    }

    pub(super) fn pick_shared_duration_ms(&mut self) -> u64 {
        self.up_to_power(SHARED_DURATION_MS)
    }

    /// Picks the next preemption point of a search.
    pub(super) fn pick_end(&mut self, writes: (u64, u64), has_flags: bool) -> SearchEnd {
        if has_flags && self.random.chance(FLAG_POLL_PROBABILITY) {
            SearchEnd::FlagPoll(self.up_to_power(FLAG_POLLS))
        } else {
            SearchEnd::Write(self.up_to_power(writes))
        }
    }

    fn pick_gap(&mut self) {
        self.gap = self.up_to_power(self.next_gap);
        self.next_gap.1 = GAP_LOG_MAX.min(self.next_gap.1 + 1);
    }

    /// Returns a number between 1 and a random power of two, so that small and large magnitudes are
    /// equally likely.
    fn up_to_power(&mut self, (log_min, log_max): (u64, u64)) -> u64 {
        let max = 1 << self.random.between(log_min, log_max);
        self.random.between(1, max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule() -> PreemptionSchedule {
        PreemptionSchedule::new(SearchEffort::High, SeededRandom::new(1, "test"))
    }

    #[test]
    fn only_a_few_of_many_short_lived_threads_are_selected_for_preemption() {
        let mut schedule = schedule();
        let request = |_: &u32| {
            let [search, _] = schedule.on_thread_created();
            schedule.on_thread_exited();
            search.is_some()
        };
        assert!((1..16).contains(&(0..1_000).filter(request).count()));
    }

    #[test]
    fn most_long_lived_threads_are_selected_for_preemption() {
        let mut schedule = schedule();
        assert!((0..16).filter(|_| schedule.on_thread_created()[0].is_some()).count() > 8);
    }

    #[test]
    fn searches_stay_within_the_budget_and_continue_late_in_a_run() {
        use SearchEffort::{High, Low, Off};
        for (effort, expected) in [(Off, 0..=0), (Low, 1..=2), (High, 10..=21)] {
            let mut schedule = PreemptionSchedule::new(effort, SeededRandom::new(1, "test"));
            let mut next_stops = |_| {
                schedule.on_syscall();
                schedule.at_syscall().map_or(0, |search| search.stops_left)
            };
            for _ in 0..3 {
                let stops: u64 = (0..1_000_000).map(&mut next_stops).sum();
                assert!(expected.contains(&(stops / 10_000)), "{effort:?}: {stops}");
            }
        }
    }
}
