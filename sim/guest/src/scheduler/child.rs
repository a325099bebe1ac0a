//! Threads that wait for a child process to change state.

use super::Scheduler;
use super::thread::{GuestThread, ThreadStatus};
use crate::clock::GuestClock;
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
                && let Some(result) = self.poll_child(thread)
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

    /// Returns true if a `WNOHANG` wait found a child.
    pub(crate) fn has_found_child(&self, thread: ThreadId, result: i64) -> bool {
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let Syscall { number, args } = registers.syscall();
        let is_wait4 = number == libc::SYS_wait4;
        // waitid(2) sets `si_signo` only if it found a child.
        let signal = || tracee::read_u32(*tid, args[2]).unwrap_or(0);
        let is_none = result == 0 && (is_wait4 || signal() == 0);
        if !is_none {
            let usage = args[if is_wait4 { 3 } else { 4 }];
            tracee::write_words(*tid, usage, &[0; 18]); // zero the rusage, which holds real CPU times
        }
        !is_none
    }

    /// Retries a blocked thread's `wait4` or `waitid`, and returns its result if it found a child.
    fn poll_child(&self, thread: ThreadId) -> Option<i64> {
        let Syscall { number, args } = self.threads[thread].registers.syscall();
        let result = self.inject_syscall(thread, number, with_wnohang(number, args));
        self.has_found_child(thread, result).then_some(result)
    }
}

/// Adds `WNOHANG` to the arguments of `wait4` or `waitid`.
pub(crate) fn with_wnohang(number: i64, mut args: [u64; 6]) -> [u64; 6] {
    let options = if number == libc::SYS_wait4 { 2 } else { 3 };
    args[options] |= libc::WNOHANG as u64;
    args
}
