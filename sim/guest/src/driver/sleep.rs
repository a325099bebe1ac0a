//! Syscalls that sleep in the kernel, because no handler has emulated their wait.
//!
//! A thread that stayed asleep would resume outside our control, and would take the signals of its
//! process. So it is interrupted and blocked in the simulator. Writes and opens of FIFOs wait for
//! their own conditions. Any other syscall is retried after each batch, which takes no virtual time
//! and is not traced.

use std::ops::RangeInclusive;

use super::fifo::open_fifo;
use super::is_halted;
use super::step::{handle_stop, wait_for_stop};
use super::write::{block_in_write, transferred_file};
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::scheduler::wait::ThreadWait;
use crate::tracee::{self, Registers, RunUntil, ThreadStop};
use crate::{proc, sys};

/// The kernel-internal results of a syscall that is going to be restarted (linux/errno.h).
pub(super) const RESTART_RESULTS: RangeInclusive<i64> = -516..=-ERESTARTSYS;
const ERESTARTSYS: i64 = 512;

/// Returns the syscall and arguments in which a thread is sleeping, from /proc/[tid]/syscall.
pub(super) fn sleeping_syscall(tid: i32) -> Option<String> {
    let call = match proc::state(tid)? {
        'S' => proc::read(format_args!("{tid}/syscall"))?,
        _ => return None,
    };
    (!call.starts_with("running")).then_some(call)
}

/// Interrupts a thread that sleeps in the kernel, and blocks it in the simulator instead. Returns
/// its ptrace stop if the syscall has returned a result, such as a partial count.
pub(super) fn block_sleeping_thread(sandbox: &mut Sandbox, thread: ThreadId) -> Option<ThreadStop> {
    let tid = sandbox.scheduler[thread].tid;
    let stop = tracee::interrupt(tid);
    let (ThreadStop::Other | ThreadStop::Syscall, Some((regs, result))) =
        (stop, tracee::interrupted_syscall(tid))
    else {
        return Some(stop);
    };
    if let Some(file) = transferred_file(sandbox, thread, &regs.syscall()) {
        return block_in_write(sandbox, thread, file, stop);
    }
    if !is_interrupted(result) {
        return Some(stop);
    }
    sandbox.clock.read_back();
    let state = &mut sandbox.scheduler[thread];
    // With a hook, the syscall was intercepted, and its handler may have changed the arguments.
    if state.exit_hook.is_none() {
        state.registers = regs;
    }
    state.is_restartable = result == -ERESTARTSYS;
    match open_fifo(sandbox, thread, &regs) {
        Some(open) => sandbox.scheduler[thread].fifo_open = Some(open),
        None => sandbox.scheduler[thread].retried_syscall = Some(regs),
    }
    sandbox.block(thread, ThreadWait::default());
    None
}

/// Retries the interrupted syscalls, and runs each thread whose syscall returns to its next stop.
pub(super) fn retry_syscalls(sandbox: &mut Sandbox) {
    let is_retried = |thread: &ThreadId| sandbox.scheduler[*thread].retried_syscall.is_some();
    let threads = sandbox.scheduler.live_threads().iter().copied().filter(is_retried);
    for thread in Vec::from_iter(threads) {
        let Some(regs) = sandbox.scheduler[thread].retried_syscall else { continue };
        if is_halted(sandbox) {
            return;
        }
        sandbox.output.forward_messages();
        sandbox.output.set_writer(&sandbox.processes, sandbox.scheduler[thread].process);
        let Some(stop) = try_syscall(sandbox.scheduler[thread].tid, &regs) else { continue };
        sandbox.scheduler.stop_waiting(thread);
        sandbox.scheduler.enqueue(thread);
        sandbox.scheduler.count_run();
        sandbox.scheduler.on_resume(thread);
        sandbox.clock.switch_to(thread, sandbox.scheduler[thread].process);
        sandbox.clock.publish();
        if !handle_stop(sandbox, thread, stop) {
            wait_for_stop(sandbox, thread);
        }
    }
}

/// Executes the syscall in `regs` with all signals blocked. Returns the stop at its exit, or `None`
/// if it slept and was interrupted again.
fn try_syscall(tid: i32, regs: &Registers) -> Option<ThreadStop> {
    let blocked = tracee::blocked_signals(tid).ok()?;
    sys::ptrace::set_blocked_signals(tid, u64::MAX).ok()?;
    tracee::restart_syscall(tid, regs);
    let stop =
        tracee::run_to_syscall_stop(tid).map_or(ThreadStop::Vanished, |()| run_until_asleep(tid));
    let _ = sys::ptrace::set_blocked_signals(tid, blocked); // fails only if the thread was killed
    let is_asleep = stop == ThreadStop::Syscall
        && tracee::registers(tid).is_ok_and(|exit| is_interrupted(exit.result()));
    (!is_asleep).then_some(stop)
}

/// Runs a thread from the entry of a syscall to its exit, and interrupts it as soon as it sleeps.
fn run_until_asleep(tid: i32) -> ThreadStop {
    tracee::resume(tid, RunUntil::SyscallStop, 0);
    loop {
        match tracee::wait(tid, true) {
            Some(ThreadStop::Seccomp) => tracee::resume(tid, RunUntil::SyscallStop, 0),
            Some(stop) => return stop,
            None if sleeping_syscall(tid).is_some() => return tracee::interrupt(tid),
            None => std::thread::yield_now(),
        }
    }
}

/// Returns true for `EINTR` and the [`RESTART_RESULTS`].
pub(super) fn is_interrupted(result: i64) -> bool {
    result == -i64::from(libc::EINTR) || RESTART_RESULTS.contains(&result)
}
