//! Which threads are searched, and how far.
//!
//! One switch in the right place is enough for a lost update, so a thread gets one, at a place that is drawn evenly among its
//! next steps (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding Bugs"). Nobody knows how many
//! steps there are, so that is drawn, too. A search takes real time, and a switch makes a request slow. So they are frequent only
//!
//! - when threads **begin**, for the first threads of a machine;
//! - while **busy loops** compete for the processor, as on a real machine.
//!
//! Otherwise they come at some calls, ever more rarely.

use squall_fault::SeededRandom;

use super::SearchEnd;

/// The share of new threads that are searched from their beginning, and for how many threads of a machine that holds. For later
/// ones it falls. The JVM has about a dozen of its own.
const NEW_THREADS: (f64, u32) = (0.75, 12);
/// The same for those who make them: Go's `main` runs on the thread that has made three. In a server this search only takes time.
const MAKERS: (f64, u32) = (0.25, 3);
/// Among how many writes a thread that begins stands aside. Go makes thousands of them before its `main`.
const FIRST_WRITES: [u64; 3] = [1 << 10, 6 << 10, 6 << 10];
/// The same at a call. These pairs and those below are the least and the most, as powers of two.
const WRITES: (u64, u64) = (4, 11);
const LOOKS: (u64, u64) = (4, 10);
/// How often it is the looks that count, where they are known.
const LOOKS_SHARE: f64 = 0.8;
/// How many searches follow each other, since some races need more than one switch.
const GROUP: (u64, u64) = (0, 2);
/// How many calls pass before the first group. The most doubles each time, up to this.
const CALM: (u64, u64) = (0, 8);
const CALM_LOG_MAX: u64 = 14;
/// Among how many writes, or looks, busy loops take the processor from a thread. They do not care where.
const CONTENDED_STEPS: u64 = 1 << 11;

pub(super) struct SwitchSchedule {
    random: SeededRandom,
    /// Makes searches of new threads rarer. It grows by one when a thread begins, and by much more when one ends.
    age: u32,
    /// So many calls pass, then a search begins at so many.
    calm: u64,
    group: u64,
    next_calm: (u64, u64),
}

impl SwitchSchedule {
    pub(super) fn new(random: SeededRandom) -> Self {
        let mut schedule = Self { random, age: 0, calm: 0, group: 0, next_calm: CALM };
        schedule.next_group();
        schedule
    }

    /// Whether the maker of a new thread is searched, and whether the new one is.
    pub(super) fn birth(&mut self) -> [bool; 2] {
        self.age = self.age.saturating_add(1);
        [MAKERS, NEW_THREADS].map(|(share, first)| {
            self.random.chance(share * (f64::from(first) / f64::from(self.age)).min(1.0))
        })
    }

    /// A thread ends. Where they come and go, as with one for each request, the beginning is over.
    pub(super) fn death(&mut self) {
        self.age = self.age.saturating_add(NEW_THREADS.1 + self.age / 4);
    }

    /// Where the search of one of these ends. `can_look` says that the looks of its process are known.
    pub(super) fn at_beginning(&mut self, can_look: bool) -> SearchEnd {
        self.looks(can_look).unwrap_or_else(|| {
            let most = self.random.choose(&FIRST_WRITES);
            SearchEnd::Write(self.random.between(1, most))
        })
    }

    /// Where the search ends that begins at a call, if one does.
    pub(super) fn at_call(&mut self, can_look: bool, is_contended: bool) -> Option<SearchEnd> {
        if is_contended {
            let steps = self.random.between(1, CONTENDED_STEPS);
            return Some(if can_look { SearchEnd::Look(steps) } else { SearchEnd::Write(steps) });
        }
        self.is_due().then(|| {
            self.looks(can_look).unwrap_or_else(|| SearchEnd::Write(self.up_to_power(WRITES)))
        })
    }

    fn looks(&mut self, can_look: bool) -> Option<SearchEnd> {
        let counts = can_look && self.random.chance(LOOKS_SHARE);
        counts.then(|| SearchEnd::Look(self.up_to_power(LOOKS)))
    }

    fn is_due(&mut self) -> bool {
        if self.calm > 0 {
            self.calm -= 1;
            return false;
        }
        self.group -= 1;
        if self.group == 0 {
            self.next_group();
        }
        true
    }

    fn next_group(&mut self) {
        self.group = self.up_to_power(GROUP);
        self.calm = self.up_to_power(self.next_calm);
        self.next_calm.1 = CALM_LOG_MAX.min(self.next_calm.1 + 1);
    }

    /// A number from 1 to a power of two that is drawn itself, so that small ones are as likely as large ones.
    fn up_to_power(&mut self, (log_min, log_max): (u64, u64)) -> u64 {
        let most = 1 << self.random.between(log_min, log_max);
        self.random.between(1, most)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule() -> SwitchSchedule {
        SwitchSchedule::new(SeededRandom::new(1, "test"))
    }

    #[test]
    fn a_server_with_a_thread_for_each_request_is_soon_left_alone() {
        let mut schedule = schedule();
        let request = |_: &u32| {
            let [_, is_chosen] = schedule.birth();
            schedule.death();
            is_chosen
        };
        assert!((1..16).contains(&(0..1_000).filter(request).count()));
    }

    #[test]
    fn most_threads_of_a_pool_are_searched() {
        let mut schedule = schedule();
        assert!((0..16).filter(|_| schedule.birth()[1]).count() > 8);
    }

    #[test]
    fn searches_at_calls_become_rare_and_do_not_end() {
        let mut schedule = schedule();
        let [early, late] = [1_000, 100_000]
            .map(|calls| (0..calls).filter_map(|_| schedule.at_call(false, false)).count());
        // At an even rate it would be a hundred times as many.
        assert!(late > 10 && late < 25 * early, "{early} {late}");
    }
}
