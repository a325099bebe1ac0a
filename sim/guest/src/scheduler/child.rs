//! Threads that wait for a child process to change state.

use super::Scheduler;
use super::thread::{GuestThread, ThreadStatus};
use crate::clock::cpu_time::{CpuScope, CpuTime};
use crate::clock::{GuestClock, SCRATCH_ADDRESS};
use crate::processes::{ProcessId, Processes, ThreadId};
use crate::tracee::{self, Syscall};

impl<C> Scheduler<C> {
    /// Notifies the parent that a process has exited, stopped or continued.
    pub(crate) fn notify_parent(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        process: ProcessId,
    ) {
        for thread in self.live_threads.clone() {
            if self.threads[thread].status == ThreadStatus::Blocked
                && self.threads[thread].wait.for_child
                && let Some(result) = self.poll_child(processes, clock, thread)
            {
                self.complete_syscall(processes, thread, result);
            }
        }
        // SIGCHLD interrupts other blocked syscalls. Orphans are reparented to init.
        let parent = processes[process].parent.unwrap_or(0);
        self.check_pending_signals(processes, clock, parent);
        if parent != 0 {
            self.check_pending_signals(processes, clock, 0);
        }
    }

    /// Returns true if a `WNOHANG` wait failed or found a child. Reports the CPU time of that child,
    /// and adds it to the parent's if the child was reaped.
    pub(crate) fn finish_child_wait(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        thread: ThreadId,
        result: i64,
    ) -> bool {
        const SI_PID_OFFSET: u64 = 16;
        let GuestThread { tid, process, registers, .. } = self.threads[thread];
        let Syscall { number, args } = registers.syscall();
        let args = polling_args(number, args);
        let is_wait4 = number == libc::SYS_wait4;
        let pid = match result {
            ..0 => return true,
            _ if is_wait4 => result as i32,
            _ => tracee::read_u32(tid, args[2].wrapping_add(SI_PID_OFFSET)).unwrap_or(0) as i32,
        };
        if pid == 0 {
            return false;
        }
        let Some(child) = processes.with_inner_pid(pid) else { return true };
        let time = clock.cpu_time(CpuScope::Process(child)) + self.children_cpu_time(child);
        tracee::write_words(tid, args[if is_wait4 { 3 } else { 4 }], &time.rusage());
        if !processes[child].is_alive() && (is_wait4 || args[3] as i32 & libc::WNOWAIT == 0) {
            *self.children_cpu_times.entry(process).or_default() += time;
        }
        true
    }

    pub(crate) fn children_cpu_time(&self, process: ProcessId) -> CpuTime {
        self.children_cpu_times.get(&process).copied().unwrap_or_default()
    }

    /// Retries a blocked thread's `wait4` or `waitid`, and returns its result if it found a child.
    fn poll_child(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        thread: ThreadId,
    ) -> Option<i64> {
        let Syscall { number, args } = self.threads[thread].registers.syscall();
        let result = self.inject_syscall(thread, number, polling_args(number, args));
        self.finish_child_wait(processes, clock, thread, result).then_some(result)
    }
}

/// Returns the index of the options among the arguments of `wait4` or `waitid`.
pub(crate) fn options_index(number: i64) -> usize {
    if number == libc::SYS_wait4 { 2 } else { 3 }
}

/// Adds `WNOHANG` to the arguments of `wait4` or `waitid`. Also replaces a null `infop`, because
/// `waitid` has no other way to report that it found a child.
pub(crate) fn polling_args(number: i64, mut args: [u64; 6]) -> [u64; 6] {
    args[options_index(number)] |= libc::WNOHANG as u64;
    if number == libc::SYS_waitid && args[2] == 0 {
        args[2] = SCRATCH_ADDRESS;
    }
    args
}
