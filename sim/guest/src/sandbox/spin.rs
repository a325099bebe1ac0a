//! Detects threads that spin without syscalls while waiting for another thread: `while (!flag);`.
//!
//! No other thread runs meanwhile, so each iteration returns to the same registers and memory. The
//! time of detection does not affect determinism, because the thread is always parked at the same
//! point of the loop: the one with the lowest register values. It stays there until other threads
//! have run or a signal arrives.
//!
//! A loop that changes state, such as `while (!flag) n++;`, is not detected and aborts the run. See
//! `watchdog`.

use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::FileExt;

use super::{Sandbox, ThreadId, ThreadStatus};
use crate::proc;
use crate::tracee::{self, Registers, ThreadStop};

/// How many times other runnable threads are scheduled before a spinning thread is checked again.
const RECHECK_AFTER_RUNS: u64 = 1_000;

/// Encoding of the `syscall` instruction.
const SYSCALL: [u8; 2] = [0x0f, 0x05];

/// The reason why single-stepping a thread was abandoned.
enum StepAbort {
    NoLoop,
    Stopped(ThreadStop),
}

fn registers(tid: i32) -> Result<Registers, StepAbort> {
    tracee::registers(tid).map_err(|_| StepAbort::Stopped(ThreadStop::Vanished))
}

/// Single-steps a thread until `is_end` returns true, and returns the number of instructions.
fn step_until(
    tid: i32,
    longest: usize,
    mut is_end: impl FnMut(&Registers) -> bool,
) -> Result<usize, StepAbort> {
    const PUSH_FLAGS: u8 = 0x9c; // `pushf` would expose the trap flag
    let mut at = registers(tid)?;
    for count in 1..=longest {
        let next = tracee::read(tid, at.rip, SYSCALL.len());
        if next == SYSCALL || next.first() == Some(&PUSH_FLAGS) {
            return Err(StepAbort::NoLoop);
        }
        if let Some(stop) = tracee::single_step(tid) {
            return Err(StepAbort::Stopped(stop));
        }
        at = registers(tid)?;
        if is_end(&at) {
            return Ok(count);
        }
    }
    Err(StepAbort::NoLoop)
}

/// Single-steps a spinning thread to a reproducible point in its loop: the one with the smallest
/// register values. Returns the loop's length in instructions.
fn step_to_loop_anchor(tid: i32, longest: usize) -> Result<usize, StepAbort> {
    step_until(tid, 1, |_| true)?; // an interrupted thread has different flags
    let first = tracee::words(&registers(tid)?);
    let mut least = first;
    let length = step_until(tid, longest, |at| {
        least = least.min(tracee::words(at));
        tracee::words(at) == first
    })?;
    if least != first {
        step_until(tid, length, |at| tracee::words(at) == least)?;
    }
    Ok(length)
}

/// Runs one loop iteration and returns true if registers and memory are unchanged.
fn is_iteration_idempotent(pid: i32, tid: i32, length: usize) -> Result<bool, StepAbort> {
    let begun = tracee::words(&registers(tid)?);
    let before = hash_state(pid, tid);
    step_until(tid, length, |at| tracee::words(at) == begun)?;
    Ok(before.is_some() && before == hash_state(pid, tid))
}

/// Hashes the thread's floating-point registers and all writable memory of its process. Returns
/// `None` if there is too much memory.
fn hash_state(pid: i32, tid: i32) -> Option<u64> {
    const PAGE: usize = 4096;
    const PAGES_MAX: usize = 1 << 24;
    let pages = File::open(format!("/proc/{pid}/pagemap")).ok()?;
    let mut hasher = DefaultHasher::new();
    tracee::fp_registers(tid).hash(&mut hasher);
    let mappings = proc::mappings(pid).into_iter();
    for mapping in mappings.filter(|mapping| mapping.permissions.starts_with("rw")) {
        let mut at = mapping.start as usize;
        let count = (mapping.end as usize - at) / PAGE;
        if count > PAGES_MAX {
            return None;
        }
        let mut about = vec![0; count * 8];
        pages.read_exact_at(&mut about, (at / PAGE * 8) as u64).ok()?;
        // The top two bits mark a page as present or swapped (proc_pid_pagemap(5)).
        let is_there = |about: &[u8; 8]| about[7] >> 6 != 0;
        for pages in about.as_chunks().0.chunk_by(|one, next| is_there(one) == is_there(next)) {
            let length = pages.len() * PAGE;
            if is_there(&pages[0]) {
                (at, tracee::read(pid, at as u64, length)).hash(&mut hasher);
            }
            at += length;
        }
    }
    Some(hasher.finish())
}

impl Sandbox {
    /// Interrupts a running thread and parks it if it is in a spin loop of at most `longest`
    /// instructions. Otherwise resumes it, or returns the unrelated ptrace stop that occurred.
    pub(super) fn detect_spin_loop(
        &mut self,
        thread: ThreadId,
        longest: usize,
    ) -> Option<ThreadStop> {
        let (tid, pid) = (self.threads[thread].tid, self.process(thread).pid);
        let stop = tracee::interrupt(tid);
        if stop != ThreadStop::Other {
            return Some(stop);
        }
        let is_in_call = tracee::registers(tid).is_ok_and(|at| at.orig_rax as i64 >= 0);
        let found = if is_in_call {
            Err(StepAbort::NoLoop)
        } else {
            step_to_loop_anchor(tid, longest)
                .and_then(|length| Ok(is_iteration_idempotent(pid, tid, length)?.then_some(length)))
        };
        match found {
            Ok(Some(length)) => self.park_spinning(thread, length),
            Ok(None) | Err(StepAbort::NoLoop) => tracee::resume(tid, self.resume_mode(thread), 0),
            Err(StepAbort::Stopped(stop)) => return Some(stop),
        }
        None
    }

    fn park_spinning(&mut self, thread: ThreadId, length: usize) {
        self.suspend_search(thread); // other threads need write access to memory
        let thread = &mut self.threads[thread];
        thread.status = ThreadStatus::Spinning(self.runs);
        (thread.is_in_loop, thread.loop_length) = (true, length);
    }

    /// Returns true if a parked thread is still spinning, or `Err` with an unrelated ptrace stop.
    pub(super) fn still_spins(&mut self, thread: ThreadId) -> Result<bool, ThreadStop> {
        let (tid, pid) = (self.threads[thread].tid, self.process(thread).pid);
        let length = self.threads[thread].loop_length;
        self.clock.publish();
        match is_iteration_idempotent(pid, tid, length) {
            Ok(true) => {
                self.park_spinning(thread, length);
                Ok(true)
            }
            Ok(false) | Err(StepAbort::NoLoop) => Ok(false),
            Err(StepAbort::Stopped(stop)) => Err(stop),
        }
    }

    /// Reschedules spinning threads and retries file locks, if other threads have run since their
    /// last check.
    pub(super) fn wake_spinners(&mut self) {
        let is_idle = self.run_queue.is_idle();
        let min_runs = if is_idle { 1 } else { RECHECK_AFTER_RUNS };
        for thread in self.live_threads.clone() {
            if let ThreadStatus::Spinning(since) = self.threads[thread].status
                && self.runs - since >= min_runs
            {
                self.enqueue(thread);
            }
        }
        self.try_locks(min_runs);
    }
}
