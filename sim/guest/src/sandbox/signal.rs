//! Signal delivery to blocked threads. Blocking is emulated, so the kernel cannot interrupt these
//! syscalls itself.

use super::{ProcessId, Sandbox, ThreadId, ThreadStatus};
use crate::clock::{SCRATCH_ADDRESS, inject_from_scratch};
use crate::entry::stop_signal;
use crate::syscalls::{self, Property};
use crate::{proc, sys, tracee};

/// Signals whose default action stops the process until SIGCONT.
const STOP_SIGNALS: &[i32] = numbers!(SIGSTOP SIGTSTP SIGTTIN SIGTTOU);

/// Returns true if `signal` is in the signal bitmask.
fn mask_contains(signals: u64, signal: i32) -> bool {
    signals >> (signal - 1) & 1 == 1
}

/// A thread's pending and blocked signals, as bitmasks.
struct Signals {
    /// Signals pending for the thread. `shared` holds those pending for its process.
    own: u64,
    shared: u64,
    blocked: u64,
}

/// Returns the bitmask of signals pending for a thread or its process.
pub(crate) fn pending(tid: i32) -> u64 {
    let signals = Signals::read(tid);
    signals.own | signals.shared
}

impl Signals {
    fn read(tid: i32) -> Self {
        tracee::signals(tid).map_or_else(
            || Self::read_from_proc(tid),
            |[own, shared, blocked]| Self { own, shared, blocked },
        )
    }

    /// Reads the signal masks from /proc, for a thread that is not in a ptrace stop.
    fn read_from_proc(tid: i32) -> Self {
        let status = proc::read(format_args!("{tid}/status")).unwrap_or_default();
        let field = |name| {
            let signals = proc::field(&status, name);
            signals.map_or(0, |signals| u64::from_str_radix(signals, 16).unwrap_or(0))
        };
        Self { own: field("SigPnd:"), shared: field("ShdPnd:"), blocked: field("SigBlk:") }
    }
}

/// Returns true if a process has been killed. Guest processes that are not dying are always stopped
/// or sleeping when this is called.
fn is_dying(pid: i32) -> bool {
    !matches!(proc::state(pid), Some('t' | 'T' | 'S' | 'D'))
}

impl Sandbox {
    /// Sends the stop signal to the init process, as `docker stop` does.
    pub(crate) fn terminate(&mut self) {
        self.processes.iter_mut().for_each(|process| process.unsupported_call = None);
        let of_image = || stop_signal(&self.processes[0].program);
        let signal = self.stop_signal.unwrap_or_else(of_image);
        self.send_signal(0, signal);
    }

    /// Reacts to a signal that the kernel has sent within the sandbox. `target` is a sandbox pid,
    /// or `None` if any process may have received it.
    pub(crate) fn handle_sent_signal(&mut self, target: Option<i32>, signal: i32) {
        for process in 0..self.processes.len() {
            let own = &self.processes[process];
            if own.pidfd.is_none() || target.is_some_and(|target| target != own.inner_pid) {
                continue;
            }
            if signal != libc::SIGKILL {
                self.check_pending_signals(process);
            } else if process != 0 && (target.is_some() || is_dying(own.pid)) {
                self.reap(process);
            }
        }
    }

    pub(super) fn send_signal(&mut self, process: ProcessId, signal: i32) {
        if self.processes[process].pidfd.is_some() {
            sys::signal::kill(self.processes[process].pid, signal);
            self.check_pending_signals(process);
        }
    }

    /// Returns true if this signal stops the process until SIGCONT. The init process is never
    /// stopped.
    pub(super) fn is_stopped_by(&self, process: ProcessId, signal: i32) -> bool {
        let own = &self.processes[process];
        let is_default = own.actions[signal as usize].0 == libc::SIG_DFL as u64;
        STOP_SIGNALS.contains(&signal) && is_default && own.inner_pid != 1
    }

    /// Checks a process for pending signals and wakes a blocked thread that can handle them.
    pub(crate) fn check_pending_signals(&mut self, process: ProcessId) {
        if self.processes[process].pidfd.is_none() {
            return;
        }
        for thread in self.threads_of(process) {
            // Disk waits are uninterruptible.
            let has_job = self.jobs.iter().any(|(own, _)| *own == thread);
            let status = self.threads[thread].status;
            let goes_on = || mask_contains(pending(self.threads[thread].tid), libc::SIGCONT);
            if matches!(status, ThreadStatus::Spinning(_) | ThreadStatus::Preempted(_))
                || status == ThreadStatus::Stopped && goes_on()
            {
                self.enqueue(thread);
            }
            if self.threads[thread].status != ThreadStatus::Blocked
                || has_job
                || self.threads[thread].wait.is_uninterruptible
            {
                self.threads[thread].has_unchecked_signal = true;
                continue;
            }
            let signals = Signals::read(self.threads[thread].tid);
            let pending = signals.own | signals.shared;
            let mask = self.threads[thread].wait.mask;
            let open = pending & !mask.unwrap_or(signals.blocked);
            let halts =
                |signal: &i32| mask_contains(open, *signal) && self.is_stopped_by(process, *signal);
            if STOP_SIGNALS.iter().any(halts) {
                self.restart(thread); // the syscall restarts after SIGCONT
                continue;
            }
            let number = self.threads[thread].registers.syscall().number;
            let is_asked_for = number == libc::SYS_rt_sigtimedwait && open != 0;
            let is_wanted = is_asked_for
                || (1..65).any(|signal| {
                    let (handler, _) = self.processes[process].actions[signal as usize];
                    mask_contains(open, signal)
                        && (handler > libc::SIG_IGN as u64 || self.is_fatal_signal(thread, signal))
                });
            let reads = self.threads[thread].wait.signalfd_mask;
            let reads_signals = pending & signals.blocked & reads != 0;
            if is_wanted && mask.is_none() {
                self.interrupt(thread, open);
            } else if is_wanted || reads_signals {
                self.threads[thread].is_woken = true;
                self.make_ready(thread);
            }
            if is_wanted && signals.own == 0 {
                break; // a process-directed signal goes to one thread
            }
        }
    }

    /// Interrupts a blocked syscall so that a handler can run. The syscall is restarted or fails
    /// with EINTR, as on Linux.
    fn interrupt(&mut self, thread: ThreadId, pending: u64) {
        let number = self.threads[thread].registers.syscall().number;
        let signal = pending.trailing_zeros() as usize + 1;
        let (_, flags) = self.process(thread).actions[signal];
        self.write_remaining_time(thread, number);
        let own = &self.threads[thread];
        let has_written = own.written.is_some_and(|bytes| bytes > 0);
        // Syscalls with a timeout are not restarted. The deadline of a lock wait is only a retry
        // interval.
        let is_timed = own.wait.until_ns.is_some() && own.wait.lock_since.is_none();
        let is_restarted = !is_timed && syscalls::row(number).has(Property::Restarts);
        if has_written || is_restarted && flags & libc::SA_RESTART as u64 != 0 {
            self.restart(thread);
        } else {
            self.complete_syscall(thread, -i64::from(libc::EINTR));
        }
    }

    /// Restarts a thread's blocked syscall, or completes it as a short write if it has written
    /// data.
    fn restart(&mut self, thread: ThreadId) {
        match self.threads[thread].written.take() {
            Some(written @ 1..) => self.complete_syscall(thread, written as i64),
            _ => {
                self.stop_waiting(thread);
                self.restart_syscall(thread);
                self.enqueue(thread);
            }
        }
    }

    /// Undoes the effect of a trapped instruction in a thread that blocks SIGSEGV: the kernel has unblocked the
    /// signal and reset its handler (`force_sig_info_to_task` in kernel/signal.c).
    pub(crate) fn restore_sigsegv_handler(&self, thread: ThreadId) -> Option<()> {
        const SIGSEGV_BIT: u64 = 1 << (libc::SIGSEGV - 1);
        let tid = self.threads[thread].tid;
        let (handler, _) = self.process(thread).actions[libc::SIGSEGV as usize];
        if handler <= libc::SIG_IGN as u64 {
            return None;
        }
        let status = proc::read(format_args!("{tid}/status"))?;
        if u64::from_str_radix(proc::field(&status, "SigCgt:")?, 16).ok()? & SIGSEGV_BIT != 0 {
            return None;
        }
        // The handler is the first field of struct sigaction. The kernel has kept the others.
        let (signal, action) = (libc::SIGSEGV as u64, SCRATCH_ADDRESS);
        inject_from_scratch(tid, libc::SYS_rt_sigaction, [signal, 0, action, 8], &[])?;
        inject_from_scratch(
            tid,
            libc::SYS_rt_sigaction,
            [signal, action, 0, 8],
            &handler.to_le_bytes(),
        )?;
        sys::ptrace::set_blocked_signals(tid, tracee::blocked_signals(tid).ok()? | SIGSEGV_BIT).ok()
    }
}
