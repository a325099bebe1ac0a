//! A watchdog for threads that do not reach a ptrace stop because they sleep in the kernel or
//! compute indefinitely.
//!
//! Only syscalls known to block are intercepted, so a thread can still sleep elsewhere, for example
//! in a write to a full pipe. Whether it sleeps depends only on what the threads have done so far,
//! so the run stays deterministic; only the detection takes wall-clock time. The thread is left in
//! the kernel and becomes runnable again once another thread unblocks it.

use std::io;
use std::time::Duration;

use super::spin::MIN_ITERATIONS;
use super::{Sandbox, ThreadId, ThreadStatus};
use crate::proc;
use crate::sys::interrupt_timer::{INTERVAL, InterruptTimer};
use crate::sys::process_cpu_time;
use crate::tracee::{self, ThreadStop};

/// CPU time after which a running thread is first checked for a spin loop. The check repeats each
/// time its CPU time doubles.
const FIRST_SPIN_CHECK: Duration = Duration::from_millis(50);
/// Maximum length of a detectable spin loop, in instructions.
const LOOP_MAX: usize = 1 << 15;
/// CPU time without a syscall after which a thread is assumed to loop forever.
const COMPUTING_MAX: Duration = Duration::from_secs(20);

/// A wall-clock timer whose signal interrupts our `waitpid` on a guest thread.
pub(super) struct Watchdog {
    timer: InterruptTimer,
    /// The number of timer intervals in which the sandbox has run, and the last one of them.
    intervals: u32,
    last_interval: Option<u64>,
    is_armed: bool,
    /// Whether the timer has not yet expired during the current wait.
    is_first_check: bool,
    /// The process's CPU time at the first check.
    initial_cpu_time: Option<Duration>,
    /// Additional CPU time at which to check for a spin loop next.
    next_spin_check: Duration,
    /// The guest's CPU time per single step, as last measured. It is 100 times higher in an emulator.
    pub(super) step_time: Duration,
    /// The syscall in which the thread was sleeping at the previous check.
    asleep_in: Option<String>,
}

impl Watchdog {
    pub(super) fn new() -> io::Result<Self> {
        let (timer, next_spin_check) = (InterruptTimer::new()?, FIRST_SPIN_CHECK);
        Ok(Self {
            timer,
            intervals: 0,
            last_interval: None,
            is_armed: false,
            is_first_check: true,
            initial_cpu_time: None,
            next_spin_check,
            step_time: Duration::ZERO,
            asleep_in: None,
        })
    }

    pub(super) fn arm(&mut self) {
        self.timer.acquire();
        self.count_intervals();
        self.is_armed = true;
    }

    pub(super) fn disarm(&mut self) {
        self.count_intervals();
        self.is_armed = false;
        self.timer.release();
    }

    /// Returns an upper bound on the wall-clock time for which the watchdog has been armed, up to
    /// the next check. It must not affect the simulation.
    pub(super) fn armed_time(&mut self) -> Duration {
        self.count_intervals();
        INTERVAL * self.intervals
    }

    fn count_intervals(&mut self) {
        let current = self.timer.expirations();
        let elapsed = self.last_interval.replace(current).map_or(1, |last| current - last);
        self.intervals += if self.is_armed { elapsed } else { elapsed.min(1) } as u32;
    }

    /// Resets the state before waiting for a thread. A thread that has spun before is checked for a
    /// loop immediately.
    pub(super) fn reset(&mut self, has_spun: bool) {
        let search = if has_spun { Duration::ZERO } else { FIRST_SPIN_CHECK };
        (self.initial_cpu_time, self.next_spin_check, self.asleep_in) = (None, search, None);
        self.is_first_check = !has_spun;
    }
}

/// Returns the syscall and arguments in which a thread is sleeping, from /proc/[tid]/syscall.
fn sleeping_syscall(tid: i32) -> Option<String> {
    let call = match proc::state(tid)? {
        'S' => proc::read(format_args!("{tid}/syscall"))?,
        _ => return None,
    };
    (!call.starts_with("running")).then_some(call)
}

impl Sandbox {
    /// Checks a thread that has not stopped for a while, and may park it. Returns a ptrace stop if
    /// one occurs during the check.
    pub(super) fn check_running_thread(&mut self, thread: ThreadId) -> Option<ThreadStop> {
        self.sample_running_thread(thread);
        if self.threads[thread].status != ThreadStatus::Ready {
            return None; // it was killed for exceeding a limit
        }
        // The timer is periodic, so it usually interrupts a thread that has only just been resumed.
        let has_blocked_in_write = self.threads[thread].written.is_some();
        if std::mem::take(&mut self.watchdog.is_first_check) && !has_blocked_in_write {
            return None;
        }
        self.reap_exec_siblings(thread);
        let asleep_in = sleeping_syscall(self.threads[thread].tid);
        // Require the same syscall twice in a row, because the sleep may be transient.
        if let Some(call) = &asleep_in
            && asleep_in == self.watchdog.asleep_in
        {
            let stop = self.take_over_write(thread, call);
            if stop.is_none() && self.threads[thread].status == ThreadStatus::Ready {
                self.threads[thread].status = ThreadStatus::InKernel;
            }
            return stop;
        }
        let is_asleep = asleep_in.is_some();
        self.watchdog.asleep_in = asleep_in;
        let all = process_cpu_time(self.process(thread).pid);
        let computed = all.saturating_sub(*self.watchdog.initial_cpu_time.get_or_insert(all));
        // Abort the whole run. Killing only the guest would look like a crash, and it could be
        // restarted.
        assert!(
            computed < COMPUTING_MAX,
            "`{}` ran for {COMPUTING_MAX:?} without a system call. It may be busy-waiting for another thread in a way \
             that cannot be replayed deterministically: add a sleep or `sched_yield` to the loop. The assertion is",
            self.process(thread).program
        );
        if is_asleep || computed < self.watchdog.next_spin_check {
            return None;
        }
        self.watchdog.next_spin_check = (2 * computed).max(FIRST_SPIN_CHECK);
        // Single-stepping this far costs about a tenth of the CPU time used so far.
        let step_us = (4 * self.watchdog.step_time).as_micros().max(100);
        let longest = ((computed.as_micros() / step_us) as usize).min(LOOP_MAX);
        let longest = longest.max(MIN_ITERATIONS * self.threads[thread].loop_length);
        let stop = self.detect_spin_loop(thread, longest);
        // The check itself does not count as computation.
        let now = process_cpu_time(self.process(thread).pid);
        self.watchdog.initial_cpu_time = Some(now.saturating_sub(computed));
        stop
    }

    /// Reaps the sibling threads that an `execve` has killed. The `execve` blocks until the tracer
    /// does so.
    fn reap_exec_siblings(&mut self, thread: ThreadId) {
        let process = self.threads[thread].process;
        let first = self.processes[process].pid;
        for other in self.threads_of(process) {
            let tid = self.threads[other].tid;
            if other != thread
                && tid != first
                && matches!(tracee::wait(tid, true), Some(ThreadStop::Exited { .. }))
            {
                self.mark_dead(other);
            }
        }
    }

    /// Reschedules threads whose sleep in the kernel has ended. Returns true if there were any.
    pub(super) fn wake_sleepers(&mut self) -> bool {
        let sleeps = |thread: &ThreadId| self.threads[*thread].status == ThreadStatus::InKernel;
        let sleepers: Vec<ThreadId> = self.live_threads.iter().copied().filter(sleeps).collect();
        let mut has_woken = false;
        for thread in sleepers {
            let tid = self.threads[thread].tid;
            let stop = tracee::wait(tid, true);
            if stop.is_none() && sleeping_syscall(tid).is_some() {
                continue;
            }
            has_woken = true;
            self.read_messages();
            self.set_writer(self.threads[thread].process);
            self.known_readiness.clear();
            self.threads[thread].status = ThreadStatus::Ready;
            self.watchdog.reset(false);
            if !stop.is_some_and(|stop| self.handle_stop(thread, stop)) {
                self.wait_for_stop(thread);
            }
            if self.threads[thread].status == ThreadStatus::Ready {
                self.enqueue(thread);
            }
        }
        has_woken
    }
}
