//! The CPU time of threads and processes.

use std::collections::BTreeMap;
use std::ops::{Add, AddAssign, Range};

use super::S;
use crate::processes::{ProcessId, ThreadId};

/// The unit of times(2) and of the times in /proc.
pub(crate) const TICK_NS: u64 = 10_000_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CpuTime {
    pub(crate) user_ns: u64,
    pub(crate) system_ns: u64,
}

/// The threads whose CPU time is summed, including those that have exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CpuScope {
    Thread(ThreadId),
    Process(ProcessId),
    Sandbox,
}

#[derive(Default)]
pub(super) struct CpuAccounts {
    threads: Vec<CpuTime>,
    processes: Vec<CpuTime>,
    total: CpuTime,
    /// The threads that consume CPU time as virtual time passes, each with its process and the
    /// interval that has not been charged yet.
    computing: BTreeMap<ThreadId, (ProcessId, Range<u64>)>,
}

impl CpuTime {
    pub(crate) fn total_ns(self) -> u64 {
        self.user_ns + self.system_ns
    }

    /// Returns the user and the system time in units of [`TICK_NS`].
    pub(crate) fn ticks(self) -> [u64; 2] {
        [self.user_ns / TICK_NS, self.system_ns / TICK_NS]
    }

    /// Returns a `struct rusage` in which all other fields are 0.
    pub(crate) fn rusage(self) -> [u64; 18] {
        let mut words = [0; 18];
        let times = [self.user_ns, self.system_ns].map(|ns| [ns / S, ns % S / 1_000]);
        words[..4].copy_from_slice(times.as_flattened());
        words
    }
}

impl Add for CpuTime {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { user_ns: self.user_ns + other.user_ns, system_ns: self.system_ns + other.system_ns }
    }
}

impl AddAssign for CpuTime {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl CpuAccounts {
    pub(super) fn charge(&mut self, thread: ThreadId, process: ProcessId, time: CpuTime) {
        *super::entry(&mut self.threads, thread) += time;
        *super::entry(&mut self.processes, process) += time;
        self.total += time;
    }

    pub(super) fn start_computing(&mut self, thread: ThreadId, process: ProcessId, ns: Range<u64>) {
        self.stop_computing(thread, ns.start);
        self.computing.insert(thread, (process, ns));
    }

    pub(super) fn stop_computing(&mut self, thread: ThreadId, now_ns: u64) {
        if let Some((process, interval)) = self.computing.remove(&thread) {
            self.charge(thread, process, elapsed(&interval, now_ns));
        }
    }

    pub(super) fn time(&self, scope: CpuScope, now_ns: u64) -> CpuTime {
        let charged = match scope {
            CpuScope::Thread(thread) => self.threads.get(thread),
            CpuScope::Process(process) => self.processes.get(process),
            CpuScope::Sandbox => Some(&self.total),
        };
        let pending = self.intervals(scope).map(|interval| elapsed(interval, now_ns));
        pending.fold(charged.copied().unwrap_or_default(), Add::add)
    }

    pub(super) fn computing_threads(&self, scope: CpuScope, now_ns: u64) -> u64 {
        self.intervals(scope).filter(|interval| interval.end > now_ns).count() as u64
    }

    fn intervals(&self, scope: CpuScope) -> impl Iterator<Item = &Range<u64>> {
        self.computing.iter().filter_map(move |(thread, (process, interval))| {
            let scopes =
                [CpuScope::Thread(*thread), CpuScope::Process(*process), CpuScope::Sandbox];
            scopes.contains(&scope).then_some(interval)
        })
    }
}

fn elapsed(interval: &Range<u64>, now_ns: u64) -> CpuTime {
    CpuTime { user_ns: now_ns.min(interval.end) - interval.start, system_ns: 0 }
}
