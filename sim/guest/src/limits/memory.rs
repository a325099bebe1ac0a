//! Enforces the memory limit at deterministic points, without a cgroup.
//!
//! Far from the limit, usage is sampled in wall-clock time, often enough that the guest cannot
//! cross [`MARGIN_BYTES`] unobserved. Within that margin, it is checked at the entry and exit of
//! every syscall, and by the watchdog in between. So a process is always killed after the same
//! syscall, however late the excess is detected. The checks have no other effect on the simulation.
//!
//! Measuring anonymous memory is slow. It is skipped while the page faults since the last
//! measurement show that the usage is low enough.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_units::Bytes;

use super::shared_memory::SharedMemory;
use super::{Limits, raise_limit_hint};
use crate::config::Config;
use crate::proc;
use crate::processes::{ProcessId, Processes, ThreadId};
use crate::scheduler::Scheduler;
use crate::scheduler::thread::ThreadStatus;

/// More than a guest can allocate between two checks of the watchdog.
const MARGIN_BYTES: u64 = 32 << 20;
/// Usage below which the checks at every syscall end, as a distance from the limit. It exceeds the
/// margin, so that a constant usage is not measured repeatedly.
const NEAR_BYTES: u64 = 40 << 20;
/// Allowance for pages that our own writes allocate, which are not page faults of the guest.
const SLACK_BYTES: u64 = 256 << 10;
/// An upper bound on the rate at which a guest allocates memory.
const BYTES_PER_NS: u64 = 8;

pub(super) struct MemoryAccount {
    /// The limit for all processes together, capped by `--memory-limit`.
    max_bytes: u64,
    pub(super) shared: SharedMemory,
    /// Whether usage is checked at every syscall.
    is_near_limit: bool,
    processes: BTreeMap<ProcessId, ProcessMemory>,
    /// The anonymous memory at the last measurement, and an upper bound on its growth since.
    anonymous_bytes: u64,
    growth_bytes: u64,
    /// The scheduler's run counter (`Scheduler::runs`) at the last measurement.
    measured_in_run: u64,
    /// The value of `Watchdog::armed_time` before which the guest cannot reach the margin.
    next_sample: Duration,
}

#[derive(Default)]
struct ProcessMemory {
    /// Whether the process has run since `page_faults` was read.
    has_run: bool,
    page_faults: u64,
    anonymous_bytes: u64,
}

impl MemoryAccount {
    pub(super) fn new(config: &Config, pid: i32) -> Self {
        // `--memory-limit` is this process's `RLIMIT_DATA`.
        let run_max = rustix::process::getrlimit(rustix::process::Resource::Data).current;
        let max_bytes = config.limits.memory_bytes.min(run_max.unwrap_or(u64::MAX));
        Self {
            max_bytes,
            shared: SharedMemory::new(pid, config.tmpfs_paths()),
            is_near_limit: max_bytes <= NEAR_BYTES,
            processes: BTreeMap::new(),
            anonymous_bytes: 0,
            growth_bytes: 0,
            measured_in_run: 0,
            next_sample: Duration::ZERO,
        }
    }
}

impl Limits {
    /// Counts the page faults of a process that has forked, because its pages can now outlive it.
    pub(crate) fn account_fork<C>(
        &mut self,
        scheduler: &Scheduler<C>,
        processes: &Processes,
        parent: ProcessId,
        now: Duration,
    ) {
        self.count_page_faults(processes, parent);
        if self.memory.measured_in_run == scheduler.runs() {
            // The measurement may have missed the child's share of the pages.
            self.memory.growth_bytes += self.memory.anonymous_bytes;
            self.memory_bound(scheduler, processes, None, now);
        }
    }

    /// Returns true if the usage plus `extra_bytes` exceeds the limit. No thread may be running.
    pub(super) fn exceeds_memory_limit<C>(
        &mut self,
        scheduler: &Scheduler<C>,
        processes: &Processes,
        extra_bytes: u64,
    ) -> bool {
        let used_bytes =
            self.memory.shared.bytes() + self.measure_anonymous_memory(scheduler, processes);
        used_bytes + extra_bytes > self.memory.max_bytes
    }

    /// Returns an upper bound on the memory usage, which is exact if it exceeds the limit.
    fn memory_bound<C>(
        &mut self,
        scheduler: &Scheduler<C>,
        processes: &Processes,
        running: Option<ProcessId>,
        now: Duration,
    ) -> u64 {
        for process in scheduler.live_processes() {
            let is_running = Some(process) == running;
            let has_run = &mut self.memory.processes.entry(process).or_default().has_run;
            if std::mem::replace(has_run, is_running) || is_running {
                self.count_page_faults(processes, process);
            }
        }
        let shared_bytes = self.memory.shared.bytes();
        let MemoryAccount { max_bytes, anonymous_bytes, growth_bytes, .. } = self.memory;
        let mut bound = shared_bytes + anonymous_bytes + growth_bytes;
        let needs_measurement = match self.memory.is_near_limit {
            false => bound + MARGIN_BYTES > max_bytes,
            true if growth_bytes == 0 => bound > max_bytes,
            true => bound + SLACK_BYTES > max_bytes || growth_bytes > MARGIN_BYTES,
        };
        if needs_measurement {
            bound = shared_bytes + self.measure_anonymous_memory(scheduler, processes);
            self.memory.is_near_limit = bound + NEAR_BYTES >= max_bytes;
        }
        let headroom_bytes = max_bytes.saturating_sub(bound + MARGIN_BYTES);
        self.memory.next_sample = now + Duration::from_nanos(headroom_bytes / BYTES_PER_NS);
        bound
    }

    fn count_page_faults(&mut self, processes: &Processes, process: ProcessId) {
        let Some(faults) = proc::page_faults(processes[process].pid) else { return };
        let usage = self.memory.processes.entry(process).or_default();
        let previous = std::mem::replace(&mut usage.page_faults, faults);
        self.memory.growth_bytes += faults.saturating_sub(previous) * crate::sys::page_bytes();
    }

    fn measure_anonymous_memory<C>(
        &mut self,
        scheduler: &Scheduler<C>,
        processes: &Processes,
    ) -> u64 {
        let mut total = 0;
        for process in scheduler.live_processes() {
            // The child of `vfork` uses its parent's memory.
            let is_vfork_parent =
                |it: &ThreadId| scheduler[*it].status() == ThreadStatus::Vfork(process);
            let is_vfork_child = scheduler.live_threads().iter().any(is_vfork_parent);
            let bytes =
                if is_vfork_child { 0 } else { proc::anonymous_bytes(processes[process].pid) };
            self.memory.processes.entry(process).or_default().anonymous_bytes = bytes;
            total += bytes;
        }
        (self.memory.anonymous_bytes, self.memory.growth_bytes) = (total, 0);
        self.memory.measured_in_run = scheduler.runs();
        total
    }

    /// Returns the largest process. The size of the running one depends on when it was measured, so
    /// it counts as the part of the limit that the others do not use.
    fn oom_victim<C>(
        &self,
        scheduler: &Scheduler<C>,
        running: Option<ProcessId>,
    ) -> Option<ProcessId> {
        let measured = |process: ProcessId| {
            self.memory.processes.get(&process).map_or(0, |usage| usage.anonymous_bytes)
        };
        let size = |process: &ProcessId| match running {
            Some(running) if running == *process => self
                .memory
                .max_bytes
                .saturating_sub(self.memory.anonymous_bytes - measured(running)),
            _ => measured(*process),
        };
        scheduler.live_processes().into_iter().max_by_key(size)
    }

    /// Returns true if the memory usage must be checked at every syscall.
    pub(crate) fn is_near_memory_limit(&self) -> bool {
        self.memory.is_near_limit
    }

    pub(crate) fn shared_memory(&mut self) -> &mut SharedMemory {
        &mut self.memory.shared
    }

    /// Records that a process is about to run, and may allocate memory.
    pub(crate) fn on_resume(&mut self, process: ProcessId) {
        self.memory.processes.entry(process).or_default().has_run = true;
    }

    /// `now` is the value of `Watchdog::armed_time`, here and in the other methods.
    pub(crate) fn is_sample_due(&self, now: Duration) -> bool {
        now >= self.memory.next_sample
    }

    /// Returns the process to kill, if the usage exceeds the limit.
    pub(crate) fn check_memory<C>(
        &mut self,
        scheduler: &Scheduler<C>,
        processes: &Processes,
        running: Option<ProcessId>,
        now: Duration,
    ) -> Option<ProcessId> {
        let is_exceeded =
            self.memory_bound(scheduler, processes, running, now) > self.memory.max_bytes;
        is_exceeded.then(|| self.oom_victim(scheduler, running))?
    }

    pub(crate) fn oom_warning(&self, program: &str) -> String {
        let limit = Bytes(self.memory.max_bytes);
        let hint = if self.memory.max_bytes < self.settings.memory_bytes {
            "to raise the limit, use `--memory-limit`".to_owned()
        } else {
            raise_limit_hint("memory")
        };
        format!("`{program}` was killed, out of memory: the container's limit is {limit}; {hint}")
    }
}
