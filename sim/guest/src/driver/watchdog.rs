//! A watchdog for threads that do not reach a ptrace stop because they sleep in the kernel or
//! compute indefinitely.
//!
//! Only syscalls known to block are intercepted, so a thread can still sleep elsewhere, for example
//! in a write to a full pipe. Whether it sleeps depends only on what the threads have done so far,
//! so the run stays deterministic; only the detection takes wall-clock time. See `sleep`.

use super::sleep::{block_sleeping_thread, sleeping_syscall};
use super::write::{block_in_write, interrupted_write};
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::scheduler::spin::counting::MIN_ITERATIONS;
use crate::scheduler::thread::ThreadStatus;
use crate::tracee::{self, ThreadStop};

/// Maximum length of a detectable spin loop, in instructions.
const LOOP_MAX: usize = 1 << 15;

/// Checks a thread that has not stopped for a while, and may park it. Returns a ptrace stop if
/// one occurs during the check.
pub(super) fn check_running_thread(sandbox: &mut Sandbox, thread: ThreadId) -> Option<ThreadStop> {
    sandbox.sample_running_thread(thread);
    if sandbox.scheduler[thread].status() != ThreadStatus::Ready {
        return None; // it was killed for exceeding a limit
    }
    sandbox.sample_computation(thread);
    // The timer is periodic, so it usually interrupts a thread that has only just been resumed.
    let has_blocked_in_write = sandbox.scheduler[thread].written.is_some();
    if sandbox.watchdog.take_is_first_check() && !has_blocked_in_write {
        return None;
    }
    reap_exec_siblings(sandbox, thread);
    let asleep_in = sleeping_syscall(sandbox.scheduler[thread].tid);
    // Require the same syscall twice in a row, because the sleep may be transient.
    if sandbox.watchdog.record_sleep(asleep_in.clone()) && asleep_in.is_some() {
        return block_sleeping_thread(sandbox, thread);
    }
    let pid = sandbox.process(thread).pid;
    let computed = sandbox.watchdog.computed(pid);
    if computed >= sandbox.computation.options.endless_min {
        tracee::interrupt(sandbox.scheduler[thread].tid);
        sandbox.scheduler.suspend(thread, ThreadStatus::Stopped);
        sandbox.report_endless_loop(thread);
        return None;
    }
    if asleep_in.is_some() || !sandbox.watchdog.is_spin_check_due(pid, computed) {
        return None;
    }

    // Single-stepping this far costs about a tenth of the CPU time used so far.
    let step_us = (4 * sandbox.watchdog.step_time).as_micros().max(100);
    let longest = ((computed.as_micros() / step_us) as usize).min(LOOP_MAX);
    let longest = longest.max(MIN_ITERATIONS * sandbox.scheduler[thread].loop_length());
    let stop = detect_spin_loop(sandbox, thread, longest);
    sandbox.watchdog.record_spin_check(pid, computed);
    stop
}

/// Reaps the sibling threads that an `execve` has killed. The `execve` blocks until the tracer
/// does so.
fn reap_exec_siblings(sandbox: &mut Sandbox, thread: ThreadId) {
    let process = sandbox.scheduler[thread].process;
    let first = sandbox.processes[process].pid;
    for other in sandbox.scheduler.threads_of(process) {
        let tid = sandbox.scheduler[other].tid;
        if other != thread
            && tid != first
            && matches!(tracee::wait(tid, true), Some(ThreadStop::Exited { .. }))
        {
            sandbox.mark_dead(other);
        }
    }
}

/// Interrupts a running thread and parks it if it is in a spin loop of at most `longest`
/// instructions. Otherwise resumes it, or returns the unrelated ptrace stop that occurred.
fn detect_spin_loop(sandbox: &mut Sandbox, thread: ThreadId, longest: usize) -> Option<ThreadStop> {
    let stop = tracee::interrupt(sandbox.scheduler[thread].tid);
    if let Some(file) = interrupted_write(sandbox, thread) {
        return block_in_write(sandbox, thread, file, stop);
    }
    if stop != ThreadStop::Other {
        return Some(stop);
    }
    if let Some(burst) = sandbox.computation.meter.burst(thread) {
        burst.address = tracee::registers(sandbox.scheduler[thread].tid).ok().map(|regs| regs.pc());
    }
    let Sandbox { scheduler, processes, clock, random, watchdog, .. } = sandbox;
    let step_time = &mut watchdog.step_time;
    match scheduler.park_if_spinning(processes, clock, random, thread, longest, step_time) {
        Ok(true) => {}
        Ok(false) => sandbox.resume_transparently(thread),
        Err(stop) => return Some(stop),
    }
    None
}
