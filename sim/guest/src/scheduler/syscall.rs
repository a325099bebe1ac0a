//! The pending syscall of a thread: its result, its deadline, and changes to its registers.

use super::Scheduler;
use super::thread::GuestThread;
use super::wait::ThreadWait;
use crate::clock::{Clock, GuestClock, S};
use crate::processes::{Processes, ThreadId};
use crate::sysno;
use crate::tracee::{self, Syscall};

/// A handler's decision on how to proceed with an intercepted syscall.
pub(crate) enum SyscallResult<C> {
    PassThrough,
    /// Let the kernel execute the syscall, possibly modified, and call the hook with its result.
    PassThroughThen(SyscallExitHook<C>),
    /// Skip the syscall and return this value to the guest.
    Return(i64),
    /// Like `Return`, but scheduled and traced like `PassThrough`. Used for syscalls that the
    /// kernel executes when Squall is root, so that root and rootless runs are identical.
    ReturnAsKernel(i64),
    /// Block the thread, and run the handler again when it wakes.
    Block(ThreadWait),
    /// Run the handler again once the CPU time just charged has elapsed.
    Retry,
    /// The thread has exited or is a zombie, and must not be resumed.
    Exited,
}

/// Callback that receives the kernel's result at syscall exit. It can block the thread by returning
/// a condition to wait for.
pub(crate) type SyscallExitHook<C> =
    Box<dyn FnOnce(&mut C, ThreadId, i64) -> Option<ThreadWait> + Send>;

/// Callback that determines the result of a blocked syscall once its operation on the simulated
/// host has completed.
pub(crate) type CompletionHook<C> = Box<dyn FnOnce(&mut C, ThreadId) -> SyscallResult<C> + Send>;

impl<C> Scheduler<C> {
    /// Skips the pending syscall and returns `value` to the guest.
    pub(crate) fn emulate_return(&mut self, processes: &Processes, thread: ThreadId, value: i64) {
        self.trace_result(processes, thread, value);
        self.skip_syscall(thread, value);
    }

    pub(crate) fn skip_syscall(&self, thread: ThreadId, value: i64) {
        let thread = &self.threads[thread];
        tracee::set_registers(thread.tid, &thread.registers.without_syscall().with_result(value));
    }

    /// Rewinds the thread so that it executes its syscall again.
    pub(super) fn restart_syscall(&mut self, thread: ThreadId) {
        let thread = &mut self.threads[thread];
        tracee::restart_syscall(thread.tid, &thread.registers);
        (thread.call, thread.decided, thread.exit_hook, thread.written) = (None, None, None, None);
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

    /// Returns the deadline of a syscall with a relative timeout. It is fixed the first time the
    /// handler runs.
    pub(crate) fn until_ns(&mut self, clock: &GuestClock, thread: ThreadId, wait_ns: u64) -> u64 {
        let end_ns = clock.now_ns.saturating_add(wait_ns);
        *self.threads[thread].until_ns.get_or_insert(end_ns)
    }

    /// Returns the deadline of a syscall with an absolute timeout on the clock `base`.
    pub(crate) fn until_clock_ns(
        &mut self,
        clock: &GuestClock,
        thread: ThreadId,
        base: Clock,
        time_ns: u64,
    ) -> u64 {
        let wait_ns = time_ns.saturating_sub(clock.time_ns(base));
        self.until_ns(clock, thread, wait_ns)
    }

    /// Writes back the remaining timeout, as an interrupted sleep does and select(2) always does.
    /// Returns false if the pointer is invalid.
    pub(crate) fn write_remaining_time(
        &self,
        clock: &GuestClock,
        thread: ThreadId,
        number: i64,
    ) -> bool {
        let state = &self.threads[thread];
        let args = state.registers.syscall().args;
        let (address, unit_ns) = match number {
            libc::SYS_nanosleep => (args[1], 1),
            libc::SYS_clock_nanosleep if args[1] == 0 => (args[3], 1),
            sysno::SYS_select => (args[4], 1_000),
            libc::SYS_pselect6 => (args[4], 1),
            _ => return true,
        };
        let until_ns = state.until_ns.unwrap_or(0);
        let left_ns = until_ns.saturating_sub(clock.now_ns);
        let words = [left_ns / S, left_ns % S / unit_ns].map(u64::to_le_bytes);
        address == 0 || tracee::try_write(state.tid, address, words.as_flattened())
    }
}
