//! Limits the real time that a sandbox spends on searches.
//!
//! The unit is one ptrace stop. Each search gets an allowance, and ends when it has spent that.
//! Allowances come from a token bucket that intercepted syscalls refill, so searches cost a bounded
//! fraction of the guest's own time, and continue until the end of a long run. Costs are estimated
//! from deterministic quantities, never measured.

/// Cost of counting a write that is emulated.
pub(super) const EMULATED_WRITE_STOPS: u64 = 1;
/// Cost of counting a write that needs `mprotect` calls for its page.
pub(super) const EXECUTED_WRITE_STOPS: u64 = 4;
/// Cost of a write after which its page stays writable.
pub(super) const PAGE_STOPS: u64 = 2;
/// Cost of a hardware watchpoint trap. Debug registers are slow in a virtual machine.
pub(super) const WATCHPOINT_STOPS: u64 = 2;
/// Cost of running a syscall during a search, without that of write protection.
pub(super) const SYSCALL_STOPS: u64 = 4;
/// Cost of the entry, and of the exit, of a syscall during which memory stays protected.
pub(super) const PROTECTED_SYSCALL_STOPS: u64 = 1;

/// How much real time the guests of a run spend on finding preemption points. It varies by seed, as
/// in swarm testing (Groce et al., 2012): most runs are fast, and some search thoroughly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SearchEffort {
    /// Threads are preempted only under CPU contention.
    Off,
    #[default]
    Low,
    High,
}

impl SearchEffort {
    /// Returns `Low` for half of the seeds, including 0, and `Off` and `High` for a quarter each.
    /// Fibonacci hashing gives every range of seeds close to these proportions.
    pub fn for_seed(seed: u64) -> Self {
        match seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 62 {
            0 | 1 => Self::Low,
            2 => Self::Off,
            _ => Self::High,
        }
    }
}

/// The ptrace stops that a sandbox may still spend on searches.
pub(super) struct SearchBudget {
    /// In hundredths of a stop.
    balance: u64,
    stops_per_100_syscalls: u64,
    /// The allowance of one search.
    search_stops: u64,
    /// The allowance of a search at thread creation, if that is granted in addition to the balance.
    /// The schedule selects only a few threads after a sandbox's first dozen.
    thread_stops: Option<u64>,
}

impl SearchBudget {
    pub(super) fn new(effort: SearchEffort) -> Self {
        let (initial_stops, stops_per_100_syscalls, search_stops, thread_stops) = match effort {
            SearchEffort::Off => (0, 0, 256, None),
            SearchEffort::Low => (256, 2, 256, None),
            SearchEffort::High => (512, 20, 512, Some(2_048)),
        };
        Self { balance: initial_stops * 100, stops_per_100_syscalls, search_stops, thread_stops }
    }

    pub(super) fn credit_syscall(&mut self) {
        self.balance += self.stops_per_100_syscalls;
    }

    /// Returns the allowance for a search at a syscall, or `None` if the balance is too low.
    pub(super) fn withdraw(&mut self) -> Option<u64> {
        self.balance = self.balance.checked_sub(self.search_stops * 100)?;
        Some(self.search_stops)
    }

    /// Like [`Self::withdraw`], for a search at thread creation. `weight` multiplies an allowance
    /// that does not come from the balance.
    pub(super) fn withdraw_for_thread(&mut self, weight: u64) -> Option<u64> {
        self.thread_stops.map(|stops| stops * weight).or_else(|| self.withdraw())
    }
}

/// Returns the cost of write-protecting this much memory and restoring access.
///
/// The real cost depends on the resident pages, which are not deterministic. The size is rounded to
/// a power of two, so that a small difference between machines rarely changes the result, and
/// capped, because very large mappings are sparse.
pub(super) fn protection_stops(size_bytes: u64) -> u64 {
    16 + (size_bytes >> 20).next_power_of_two().min(1_024) / 8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quarter_of_any_seed_range_has_high_effort() {
        for (first, step) in [(0, 1), (1_000, 1), (u64::MAX - 400, 1), (0, 4), (7, 10)] {
            let efforts = (0..40).map(|index| SearchEffort::for_seed(first + index * step));
            let count = efforts.filter(|effort| *effort == SearchEffort::High).count();
            assert!((8..=12).contains(&count), "{first} {step}: {count}");
        }
    }

    #[test]
    fn protection_cost_grows_with_memory_up_to_a_limit() {
        let costs = [1, 200, 201, 1_000, 1 << 20].map(|mib| protection_stops(mib << 20));
        assert_eq!(costs, [16, 48, 48, 144, 144]);
    }
}
