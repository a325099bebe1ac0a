//! Runs one thread from one ptrace stop to the next.

use super::classify::StopClass;
use super::{
    EXEC_NS, FORK_NS, GuestThread, STOP_NS, Sandbox, SyscallResult, THREAD_NS, ThreadId,
    ThreadStatus,
};
use crate::arch;
use crate::syscalls;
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
        if self.check_stop(thread, stop) {
            return true;
        }
        match self.classify_stop(thread, stop) {
            StopClass::Ignored => {
                self.resume_transparently(thread);
                false
            }
            StopClass::Observed(entry) => self.observe_syscall(thread, &entry),
            StopClass::Simulated(entry) => self.simulate_stop(thread, stop, entry),
        }
    }

    /// Handles a stop that is part of the simulation, and returns the result of
    /// [`Self::handle_stop`]. `entry` holds the registers at a seccomp stop.
    fn simulate_stop(
        &mut self,
        thread: ThreadId,
        stop: ThreadStop,
        entry: Option<Registers>,
    ) -> bool {
        if entry.is_some_and(|at| self.account_syscall(thread, &at.syscall())) {
            return true;
        }
        self.clock.read_back();
        if let Some(is_over) = self.handle_search_stop(thread, stop) {
            return is_over;
        }
        let (tid, process) = (self.threads[thread].tid, self.threads[thread].process);
        if let Some(entry) = entry.or_else(|| self.intercepted_entry(thread, stop)) {
            self.record_syscall_entry(thread, entry);
            return true;
        }
        self.clock.advance(STOP_NS);
        match stop {
            ThreadStop::Seccomp | ThreadStop::Other => {}
            ThreadStop::Syscall => {
                if let Some(after) = self.threads[thread].exit_hook.take() {
                    if let Some(wait) = self.run_exit_hook(thread, after) {
                        self.block_thread(thread, wait);
                        return true;
                    }
                    self.maybe_start_search(thread, true);
                }
            }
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
        if signal == libc::SIGTERM {
            self.processes[process].unsupported_call = None;
        } else if is_end && self.crash_signal_name(process, signal).is_some() {
            self.report_failure_after_unsupported_call(thread);
        }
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

    /// Charges and records the intercepted syscall at whose entry the thread is stopped.
    fn record_syscall_entry(&mut self, thread: ThreadId, registers: Registers) {
        let call = registers.syscall();
        self.clock.advance(syscalls::row(call.number).cost_ns);
        self.trace(thread, &syscalls::SyscallDisplay(&call));
        let thread = &mut self.threads[thread];
        (thread.registers, thread.call) = (registers, Some(call));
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
