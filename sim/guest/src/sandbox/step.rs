//! Runs one thread from one ptrace stop to the next.

use super::{
    EXEC_NS, FORK_NS, GuestThread, STOP_NS, Sandbox, SyscallResult, THREAD_NS, ThreadId,
    ThreadStatus,
};
use crate::arch;
use crate::sys::ptrace::event_message;
use crate::syscalls::{self, changes::TRACKING_STOP};
use crate::tracee::{self, Registers, RunUntil, Syscall, ThreadStop};

impl Sandbox {
    /// Handles the thread's pending syscall, if any, and runs the thread to its next ptrace stop.
    pub(super) fn step(&mut self, thread: ThreadId) {
        if std::mem::take(&mut self.threads[thread].is_in_loop) {
            match self.still_spins(thread) {
                Ok(true) => return,
                Ok(false) => {}
                Err(stop) => {
                    self.runs += 1;
                    if !self.handle_stop(thread, stop) {
                        self.wait_for_stop(thread);
                    }
                    return;
                }
            }
        }
        self.runs += 1;
        let mut until = RunUntil::SeccompStop;
        let call = self.threads[thread].call.take();
        let decided = self.threads[thread].decided.take();
        let decided = decided.or_else(|| Some(syscalls::dispatch(self, thread, &call?)));
        let mut is_between_calls = true;
        if let Some(mut step) = decided {
            if let Some(call) = call {
                step = self.prepare_file_syscall(thread, call, step);
            }
            match step {
                SyscallResult::PassThrough => is_between_calls = false,
                SyscallResult::PassThroughThen(after) => {
                    self.threads[thread].exit_hook = Some(after);
                    until = RunUntil::SyscallStop;
                }
                SyscallResult::Return(value) => self.emulate_return(thread, value),
                SyscallResult::ReturnAsKernel(value) => {
                    is_between_calls = false;
                    self.skip_syscall(thread, value);
                }
                SyscallResult::Block(wait) => {
                    self.threads[thread].call = call;
                    self.block_thread(thread, wait);
                    return;
                }
                SyscallResult::Retry => {
                    self.threads[thread].call = call;
                    return;
                }
                SyscallResult::Exited => return,
            }
            let thread = &mut self.threads[thread];
            thread.is_woken = false;
            if until == RunUntil::SeccompStop {
                thread.until_ns = None;
            }
        }
        if until == RunUntil::SeccompStop {
            self.maybe_start_search(thread, is_between_calls);
        }
        self.resume(thread, until, 0);
        self.wait_for_stop(thread);
    }

    /// Skips the pending syscall and returns `value` to the guest.
    pub(super) fn emulate_return(&mut self, thread: ThreadId, value: i64) {
        self.trace_result(thread, value);
        self.skip_syscall(thread, value);
    }

    fn skip_syscall(&self, thread: ThreadId, value: i64) {
        let thread = &self.threads[thread];
        tracee::set_registers(thread.tid, &thread.registers.without_syscall().with_result(value));
    }

    /// Rewinds the thread so that it executes its syscall again.
    pub(super) fn restart_syscall(&mut self, thread: ThreadId) {
        let thread = &mut self.threads[thread];
        tracee::restart_syscall(thread.tid, &thread.registers);
        (thread.call, thread.decided, thread.written) = (None, None, None);
    }

    /// Modifies the syscall that the kernel is about to execute.
    pub(crate) fn modify_syscall(&self, thread: ThreadId, change: impl FnOnce(&mut Syscall)) {
        let thread = &self.threads[thread];
        tracee::set_registers(thread.tid, &thread.registers.modify_syscall(change));
    }

    /// Injects a syscall into a stopped thread and returns its result.
    pub(crate) fn inject_syscall<const N: usize>(
        &self,
        thread: ThreadId,
        number: i64,
        args: [u64; N],
    ) -> i64 {
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let gate = registers.syscall_address();
        // Injection fails only if the thread was killed, and then the result is unused.
        tracee::inject(*tid, gate, number, args).unwrap_or(-i64::from(libc::EAGAIN))
    }

    /// Overwrites the return value of a syscall at its syscall-exit stop.
    pub(crate) fn set_result(&mut self, thread: ThreadId, value: i64) {
        self.threads[thread].exit_result = value;
        let tid = self.threads[thread].tid;
        if let Ok(registers) = tracee::registers(tid) {
            tracee::set_registers(tid, &registers.with_result(value));
        }
    }

    /// Waits for the next ptrace stop of the running thread.
    pub(super) fn wait_for_stop(&mut self, thread: ThreadId) {
        self.watchdog.reset(self.threads[thread].loop_length > 0);
        loop {
            let stop = tracee::wait(self.threads[thread].tid, false);
            let stop = stop.or_else(|| self.check_running_thread(thread));
            if self.threads[thread].status != ThreadStatus::Ready {
                return; // the watchdog parked it
            }
            let Some(stop) = stop else { continue };
            let first = self.process(thread).pid;
            if stop == ThreadStop::Vanished && self.threads[thread].tid != first {
                // The thread called `execve` and has taken over the leader's tid.
                self.threads[thread].tid = first;
                continue;
            }
            if self.handle_stop(thread, stop) {
                return;
            }
        }
    }

    /// Handles a ptrace stop. Returns true if control goes back to the scheduler, or false if the
    /// thread was resumed.
    pub(super) fn handle_stop(&mut self, thread: ThreadId, stop: ThreadStop) -> bool {
        if stop == ThreadStop::Syscall
            && std::mem::take(&mut self.threads[thread].is_in_read_write_open)
        {
            self.check_read_write_open(thread);
        }
        if matches!(stop, ThreadStop::Syscall | ThreadStop::Signal(_)) && self.memory.is_near_limit
        {
            self.sample_memory(Some(thread));
            if self.threads[thread].status == ThreadStatus::Dead {
                return true;
            }
        }
        if self.observe_stop(thread, stop) {
            return true;
        }
        let is_memory_stop = stop == ThreadStop::Syscall
            && !self.needs_syscall_stops(thread)
            && !self.may_have_sync_fd(thread);
        if stop == ThreadStop::Other || is_memory_stop || self.handle_file_stop(thread, stop) {
            // These stops must have no effect, because some depend on wall-clock time.
            self.resume_transparently(thread);
            return false;
        }
        let (tid, process) = (self.threads[thread].tid, self.threads[thread].process);
        let entry = if stop == ThreadStop::Seccomp { tracee::registers(tid).ok() } else { None };
        if entry.is_some_and(|at| self.handle_read_write_open(thread, &at)) {
            return false;
        }
        if let Some(is_over) = entry.and_then(|at| self.handle_memory_syscall(thread, &at)) {
            return is_over;
        }
        self.clock.read_back();
        if let Some(is_over) = self.handle_search_stop(thread, stop) {
            return is_over;
        }
        self.clock.advance(STOP_NS);
        match stop {
            ThreadStop::Seccomp if self.record_syscall_entry(thread, entry) => return true,
            ThreadStop::Seccomp | ThreadStop::Other => {}
            ThreadStop::Syscall => match self.threads[thread].exit_hook.take() {
                Some(after) => {
                    if let Some(wait) = self.run_exit_hook(thread, after) {
                        self.block_thread(thread, wait);
                        return true;
                    }
                    self.maybe_start_search(thread, true);
                }
                None => {
                    let entry = tracee::registers(tid)
                        .ok()
                        .filter(|at| self.is_intercepted_now(thread, at));
                    if self.record_syscall_entry(thread, entry) {
                        return true;
                    }
                }
            },
            ThreadStop::Clone { child, is_vfork } => {
                let child = self.handle_clone(thread, child);
                self.clock.advance(match child {
                    Some(child) if child == process => THREAD_NS,
                    _ => FORK_NS,
                });
                if let Some(child) = child.filter(|_| is_vfork) {
                    self.threads[thread].status = ThreadStatus::Vfork(child);
                    return true;
                }
            }
            ThreadStop::Exec => {
                self.clock.advance(EXEC_NS);
                self.handle_exec(thread);
            }
            ThreadStop::GroupStop => {
                tracee::listen(tid);
                self.threads[thread].status = ThreadStatus::Stopped;
                self.notify_parent(process);
                return true;
            }
            ThreadStop::Signal(libc::SIGSEGV) if arch::emulate_instruction(self, thread) => {}
            ThreadStop::Signal(signal) => {
                if let Some((number, architecture)) = tracee::seccomp_trap(tid, signal) {
                    let objection = syscalls::describe_unsupported_abi(number, architecture);
                    let program = &self.process(thread).program;
                    self.output.warn_denied(format!("`{program}` made {objection}"));
                }
                return self.deliver(thread, signal);
            }
            ThreadStop::Exited { status, by_signal } => {
                self.record_exit_status(status, by_signal);
                self.mark_dead(thread);
                if by_signal {
                    self.reap(process);
                }
                return true;
            }
            ThreadStop::Vanished => {
                self.mark_dead(thread);
                return true;
            }
        }
        self.resume(thread, RunUntil::SeccompStop, 0);
        false
    }

    /// Handles a stop that serves only to observe file changes or to find synchronous writes, and
    /// that must not affect the run. Returns false for any other stop.
    fn handle_file_stop(&mut self, thread: ThreadId, stop: ThreadStop) -> bool {
        let tid = self.threads[thread].tid;
        match stop {
            ThreadStop::Seccomp if self.tracks_changes => {
                let is_tracking = event_message(tid).is_ok_and(|data| data == TRACKING_STOP);
                if is_tracking && let Ok(registers) = tracee::registers(tid) {
                    self.clock.read_back();
                    self.track_change(thread, &registers.syscall());
                }
                is_tracking
            }
            ThreadStop::Syscall
                if self.may_have_sync_fd(thread)
                    && self.threads[thread].exit_hook.is_none()
                    && !self.stops_at_every_syscall(thread) =>
            {
                self.count_sync_fd_stop(thread);
                !tracee::registers(tid).is_ok_and(|at| self.is_intercepted_now(thread, &at))
            }
            _ => false,
        }
    }

    /// Resumes a thread with a signal. Returns true if the signal terminates its process.
    fn deliver(&mut self, thread: ThreadId, signal: i32) -> bool {
        self.record_signal_sender(thread, signal);
        self.unprotect_memory(thread); // the kernel writes the signal frame to its stack
        let process = self.threads[thread].process;
        let signal = match signal {
            libc::SIGSTOP if !self.is_stopped_by(process, signal) => 0,
            signal => signal,
        };
        let is_end = self.is_fatal_signal(thread, signal);
        if is_end && process == 0 {
            self.kill_all(128 + signal);
            return true;
        }
        self.resume(thread, RunUntil::SeccompStop, signal);
        if signal == libc::SIGCONT {
            self.notify_parent(process);
        }
        if is_end {
            self.reap(process);
        }
        is_end
    }

    /// Records the syscall at whose entry the thread is stopped, if any. Returns true if so.
    fn record_syscall_entry(&mut self, thread: ThreadId, entry: Option<Registers>) -> bool {
        let Some(registers) = entry else { return false };
        let call = registers.syscall();
        self.trace(thread, &syscalls::SyscallDisplay(&call));
        let thread = &mut self.threads[thread];
        (thread.registers, thread.call) = (registers, Some(call));
        true
    }

    /// Returns true at the entry of a syscall that is intercepted because of an active disk fault,
    /// a synchronous fd or the process limit.
    pub(super) fn is_intercepted_now(&self, thread: ThreadId, registers: &Registers) -> bool {
        let call = registers.syscall();
        let has_seccomp_stop = self.is_sdk_truncation(&call) || syscalls::has_sync_flag(&call);
        registers.is_at_entry()
            && !has_seccomp_stop
            && (self.has_disk_fault && syscalls::is_disk_syscall(call.number)
                || self.sync_write_target(thread, &call).is_some()
                || self.is_at_process_limit() && syscalls::is_clone_syscall(call.number))
    }

    /// Runs the exit hook of a syscall that the kernel has executed.
    fn run_exit_hook(
        &mut self,
        thread: ThreadId,
        after: super::SyscallExitHook,
    ) -> Option<super::ThreadWait> {
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let exit = tracee::registers(*tid).ok()?;
        let restored = exit.with_args_of(registers);
        if restored != exit {
            tracee::set_registers(*tid, &restored);
        }
        self.threads[thread].exit_result = exit.result();
        let wait = after(self, thread, exit.result());
        if wait.is_none() {
            self.threads[thread].until_ns = None;
            self.trace_result(thread, self.threads[thread].exit_result);
        }
        wait
    }
}
