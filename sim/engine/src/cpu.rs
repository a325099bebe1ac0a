//! One host's processor: when a poll that begins now has had the time that it costs.
//!
//! A queue with as many servers as there are cores. What waits in it is the runtime's own queue of
//! tasks; only how many polls are under way is known here. Whoever else works on the host, and the
//! quota that all share, decide how long a poll takes.
//!
//! Deliberately absent: the kernel's own work (acknowledgements, handshakes), which costs nothing;
//! who is polled; Linux's hand-out of quota to cores in slices of 5 ms, and the head start of tasks
//! that have slept.

use squall_fault::SeededRandom;
use squall_fault::cpu::{CpuLoad, CpuModel};
use squall_host::cpu;

use crate::time::{MS, ns};

/// `cpu.cfs_period_us`, as Docker and Kubernetes leave it.
const PERIOD_NS: u64 = 100 * MS;
/// The least that Linux takes for a quota (`min_cfs_quota_period`, kernel/sched/core.c).
const QUOTA_MIN_NS: f64 = MS as f64;

#[derive(Debug)]
pub(crate) struct HostProcessor {
    cores: u32,
    poll_ns: u64,
    noise: Noise,
    /// What the process computes beside its polls. Its next poll has to wait for it.
    pub(crate) beside: cpu::CpuMeter,
    pub(crate) running: usize,
    /// How many busy loops work beside the process.
    stress: f64,
    quota: Option<Quota>,
}

/// By how much each poll takes longer or shorter than usual.
#[derive(Debug)]
struct Noise {
    random: SeededRandom,
    spread: f64,
}

/// CFS bandwidth control (Documentation/scheduler/sched-bwc.rst): so much time in each period, for
/// the process and for the stress together.
#[derive(Debug)]
struct Quota {
    full_ns: f64,
    left_ns: f64,
    /// When the period began, or, once its quota is used up, when the next one will.
    period_ns: u64,
    /// Up to when stress has been charged.
    charged_ns: u64,
}

impl HostProcessor {
    /// `random` decides how long each poll takes, and where the quota's periods begin, as Linux draws it
    /// (`init_cfs_bandwidth`).
    pub(crate) fn new(cpu: CpuModel, mut random: SeededRandom) -> Self {
        let quota = cpu.limit.map(|limit| {
            let full_ns = (limit * PERIOD_NS as f64).max(QUOTA_MIN_NS);
            Quota { full_ns, left_ns: full_ns, period_ns: random.below(PERIOD_NS), charged_ns: 0 }
        });
        Self {
            cores: cpu.cores.max(1),
            poll_ns: ns(cpu.poll),
            noise: Noise { random, spread: cpu.spread },
            beside: cpu::CpuMeter::default(),
            running: 0,
            stress: 0.0,
            quota,
        }
    }

    pub(crate) fn set_stress(&mut self, now_ns: u64, stressors: &[CpuLoad]) {
        self.charge_stress(now_ns);
        self.stress =
            stressors.iter().map(|stressor| f64::from(stressor.workers) * stressor.load).sum();
        self.beside.set_contended(self.stress > 0.0);
    }

    pub(crate) fn has_free_core(&self) -> bool {
        self.running < self.cores as usize
    }

    /// Begins a poll, if a core is free and one of the `ready` tasks is not on a core yet: when it
    /// ends.
    pub(crate) fn begin(&mut self, now_ns: u64, ready: usize) -> Option<u64> {
        if !self.has_free_core() || self.running >= ready {
            return None;
        }
        self.charge_stress(now_ns);
        self.running += 1;
        let share = self.share();
        let stress = self.stress * share;
        let work_ns = (self.poll_ns + self.beside.take_ns()) as f64 * self.noise.next();
        Some(match &mut self.quota {
            Some(quota) => quota.spend(now_ns, work_ns, share, stress),
            None => now_ns + (work_ns / share).ceil() as u64,
        })
    }

    pub(crate) fn finish(&mut self, now_ns: u64) {
        self.charge_stress(now_ns);
        self.running -= 1;
    }

    /// The process is gone, and its polls with it.
    pub(crate) fn abandon(&mut self, now_ns: u64) {
        self.charge_stress(now_ns);
        self.running = 0;
        self.beside.take_ns();
    }

    /// The part of a core that each busy thread gets: a fair share, and never more than a core.
    fn share(&self) -> f64 {
        let cores = f64::from(self.cores);
        cores / (self.running as f64 + self.stress).max(cores)
    }

    fn charge_stress(&mut self, now_ns: u64) {
        let rate = self.stress * self.share();
        if let Some(quota) = &mut self.quota {
            quota.pass(now_ns, rate);
        }
    }
}

impl Noise {
    /// Keeps the longest time finite.
    const EDGE: f64 = 0.02;
    /// Of `1 / (1 + EDGE - u)`, for a `u` that is drawn evenly from 0 to 1.
    const MEAN: f64 = 3.931_825_632_724_312;
    const DEVIATION: f64 = 5.793_129_986_198_24;

    /// What the next poll's time is multiplied by: 1 on average, mostly a little less, and seldom several times as much.
    /// docs/src/cpu.md compares it with a real processor.
    fn next(&mut self) -> f64 {
        let drawn = 1.0 / (1.0 + Self::EDGE - self.random.unit());
        1.0 + self.spread * (drawn - Self::MEAN) / Self::DEVIATION
    }
}

impl Quota {
    /// Time has passed while others took `rate` cores' worth.
    fn pass(&mut self, now_ns: u64, rate: f64) {
        if now_ns < self.period_ns {
            return; // throttled until then
        }
        let periods = (now_ns - self.period_ns) / PERIOD_NS;
        if periods > 0 {
            self.refill(self.period_ns + periods * PERIOD_NS);
        }
        let passed_ns = now_ns.saturating_sub(self.charged_ns.max(self.period_ns));
        self.left_ns = (self.left_ns - passed_ns as f64 * rate).max(0.0);
        self.charged_ns = now_ns;
    }

    fn refill(&mut self, period_ns: u64) {
        self.period_ns = period_ns;
        self.left_ns = self.full_ns;
    }

    /// When `work_ns` of work are done that get `share` of a core while others take `rate` cores'
    /// worth. All of a poll is taken from the quota when it begins, and what is short of it waits for
    /// the next period; then so does whoever begins after it. Exact to a poll on each core in a period.
    fn spend(&mut self, now_ns: u64, mut work_ns: f64, share: f64, rate: f64) -> u64 {
        let mut at_ns = now_ns.max(self.period_ns);
        loop {
            let needed_ns = work_ns / share;
            let lasts_ns = self.left_ns / (share + rate);
            if needed_ns <= lasts_ns {
                self.left_ns -= work_ns;
                return at_ns + needed_ns.ceil() as u64;
            }
            work_ns -= lasts_ns * share;
            self.refill(self.period_ns + PERIOD_NS);
            at_ns = (at_ns + lasts_ns as u64).max(self.period_ns);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;

    const S: u64 = crate::time::S;

    /// One whose polls all take the same time, and whose quota's periods begin here.
    fn processor(cores: u32, limit: Option<f64>, poll_us: u64, period_ns: u64) -> HostProcessor {
        let poll = Duration::from_micros(poll_us);
        let cpu = CpuModel { cores, limit, poll, spread: 0.0 };
        let mut cpu = HostProcessor::new(cpu, SeededRandom::new(0, "test"));
        if let Some(quota) = &mut cpu.quota {
            quota.period_ns = period_ns;
        }
        cpu
    }

    /// Polls that end within three seconds of a process that always has work.
    fn polls_of_a_busy_process(cpu: &mut HostProcessor) -> u64 {
        let mut ends = std::collections::BinaryHeap::new();
        let (mut now_ns, mut polls) = (S, 0);
        while now_ns <= 4 * S {
            while let Some(end_ns) = cpu.begin(now_ns, usize::MAX) {
                assert!(end_ns >= now_ns + cpu.poll_ns, "no poll takes less than it costs");
                ends.push(std::cmp::Reverse(end_ns));
            }
            now_ns = ends.pop().unwrap().0;
            cpu.finish(now_ns);
            polls += 1;
        }
        polls - 1
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn a_busy_process_gets_its_share_of_the_cores_and_of_the_quota(
            cores in 1_u32..5,
            limit in prop::option::of(0.02_f64..3.0),
            poll_us in 20_u64..200,
            stress in prop_oneof![Just(0.0), 0.1_f64..6.0],
            period_ns in 0..PERIOD_NS,
        ) {
            let mut cpu = processor(cores, limit, poll_us, period_ns);
            cpu.set_stress(0, &[CpuLoad { workers: 1, load: stress }]);
            let polls = polls_of_a_busy_process(&mut cpu);
            let (cores, all) = (f64::from(cores), f64::from(cores) + stress);
            // All threads together get the cores, or the limit if that is less.
            let together = all.min(cores).min(limit.unwrap_or(f64::INFINITY));
            let expected = together * cores / all * 3.0;
            let got = polls as f64 * poll_us as f64 / 1e6;
            // A period's quota more or less, and in each of 30 periods a poll on each core.
            let slack = 0.1 * together + 30.0 * cores * poll_us as f64 / 1e6;
            prop_assert!((got - expected).abs() <= slack, "{} s of CPU, not {}", got, expected);
        }
    }

    #[test]
    fn the_same_work_takes_another_time_each_time_and_on_average_what_it_costs() {
        let cpu = CpuModel { cores: 1, limit: None, poll: Duration::from_micros(10), spread: 0.3 };
        let mut cpu = HostProcessor::new(cpu, SeededRandom::new(1, "test"));
        let mut times_ns: Vec<u64> = (0..10_000)
            .map(|_| {
                let end_ns = cpu.begin(S, 1).unwrap();
                cpu.finish(S);
                end_ns - S
            })
            .collect();
        times_ns.sort_unstable();
        let mean_ns = times_ns.iter().sum::<u64>() / 10_000;
        assert!((9_900..10_100).contains(&mean_ns), "{mean_ns}");
        let [first, median, late, last] = [0, 5_000, 9_900, 9_999].map(|at| times_ns[at]);
        assert!(first > 8_000 && median < 9_500, "{first} {median}");
        assert!(late > 20_000 && last < 35_000, "{late} {last}");
    }

    #[test]
    fn what_the_quota_is_short_of_waits_for_the_next_period() {
        // 10 ms in each 100 ms; periods begin at 0, 100, 200 ms.
        let mut cpu = processor(1, Some(0.1), 4_000, 0);
        let mut now_ns = 0;
        let ends_ms: Vec<u64> = (0..6)
            .map(|_| {
                now_ns = cpu.begin(now_ns, 1).unwrap();
                cpu.finish(now_ns);
                now_ns / MS
            })
            .collect();
        assert_eq!(ends_ms, [4, 8, 102, 106, 110, 204]);
    }

    #[test]
    fn stress_alone_uses_the_quota_up() {
        // 50 ms in each 100 ms, which one busy loop takes in the first half.
        let mut cpu = processor(2, Some(0.5), 1_000, 0);
        cpu.set_stress(0, &[CpuLoad { workers: 1, load: 1.0 }]);
        assert_eq!(cpu.begin(20 * MS, 1), Some(21 * MS), "two cores, two threads");
        cpu.finish(21 * MS);
        assert_eq!(cpu.begin(70 * MS, 1), Some(101 * MS));
    }

    #[test]
    fn what_is_computed_beside_the_polls_takes_its_time_and_its_quota() {
        // 10 ms in each 100 ms; periods begin at 0, 100, 200 ms.
        let mut cpu = processor(1, Some(0.1), 1_000, 0);
        cpu.beside.charge(Duration::from_millis(11));
        assert_eq!(cpu.begin(0, 1), Some(102 * MS));
        cpu.finish(102 * MS);
        assert_eq!(cpu.begin(102 * MS, 1), Some(103 * MS), "it is paid once");
    }

    #[test]
    fn no_more_polls_than_cores_and_than_tasks() {
        let mut cpu = processor(2, None, 1_000, 0);
        assert_eq!(cpu.begin(0, 1), Some(MS));
        assert_eq!(cpu.begin(0, 1), None, "the one task is on a core");
        assert_eq!(cpu.begin(0, 3), Some(MS));
        assert_eq!(cpu.begin(0, 3), None, "both cores are taken");
    }
}
