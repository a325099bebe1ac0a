//! Threads that wait for another one in a loop without any system call: `while (!flag);`.
//!
//! Nobody else runs meanwhile, so such a loop comes back to where it was, with the same registers and the same memory, and
//! would do so for ever. When we notice that does not matter, as long as the thread is always left at the same point of
//! its loop: the one with the lowest registers. It stands there until others have run, or a signal comes.
//!
//! A loop that counts, as `while (!flag) n++;` does, never comes back. It ends the run, see `guard`.

use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::FileExt;

use super::{GuestMachine, ThreadId, ThreadStatus};
use crate::proc;
use crate::tracee::{self, Registers, ThreadStop};

/// So often do others run before a thread looks whether its loop has ended, as long as anybody else can go on.
const PATIENCE: u64 = 1_000;

/// The instruction that calls the kernel.
const SYSCALL: [u8; 2] = [0x0f, 0x05];

/// Why a thread is not followed any further.
enum Left {
    Alone,
    Stopped(ThreadStop),
}

fn registers(tid: i32) -> Result<Registers, Left> {
    tracee::registers(tid).map_err(|_| Left::Stopped(ThreadStop::Vanished))
}

/// Has a thread make instructions until it stands where `is_end` says: how many that were.
fn follow(
    tid: i32,
    longest: usize,
    mut is_end: impl FnMut(&Registers) -> bool,
) -> Result<usize, Left> {
    const PUSH_FLAGS: u8 = 0x9c; // the program would see that it is followed
    let mut at = registers(tid)?;
    for count in 1..=longest {
        let next = tracee::read(tid, at.rip, SYSCALL.len());
        if next == SYSCALL || next.first() == Some(&PUSH_FLAGS) {
            return Err(Left::Alone);
        }
        if let Some(stop) = tracee::step(tid) {
            return Err(Left::Stopped(stop));
        }
        at = registers(tid)?;
        if is_end(&at) {
            return Ok(count);
        }
    }
    Err(Left::Alone)
}

/// Brings a thread to the point of its loop at which it is to wait: how many instructions the loop has.
fn seek(tid: i32, longest: usize) -> Result<usize, Left> {
    follow(tid, 1, |_| true)?; // a thread that was interrupted has other flags
    let first = tracee::words(&registers(tid)?);
    let mut least = first;
    let length = follow(tid, longest, |at| {
        least = least.min(tracee::words(at));
        tracee::words(at) == first
    })?;
    if least != first {
        follow(tid, length, |at| tracee::words(at) == least)?;
    }
    Ok(length)
}

/// Whether a thread comes back to where it stands, and nothing has changed.
fn is_back(pid: i32, tid: i32, length: usize) -> Result<bool, Left> {
    let begun = tracee::words(&registers(tid)?);
    let before = state(pid, tid);
    follow(tid, length, |at| tracee::words(at) == begun)?;
    Ok(before.is_some() && before == state(pid, tid))
}

/// What a thread may change, as one number: its floating-point registers, and all memory that its process may write to.
/// `None` if that is too much to look at.
fn state(pid: i32, tid: i32) -> Option<u64> {
    const PAGE: usize = 4096;
    const PAGES_MAX: usize = 1 << 24;
    let pages = File::open(format!("/proc/{pid}/pagemap")).ok()?;
    let mut hasher = DefaultHasher::new();
    tracee::floats(tid).hash(&mut hasher);
    let mappings = proc::mappings(pid).into_iter();
    for mapping in mappings.filter(|mapping| mapping.rights.starts_with("rw")) {
        let mut at = mapping.start as usize;
        let count = (mapping.end as usize - at) / PAGE;
        if count > PAGES_MAX {
            return None;
        }
        let mut about = vec![0; count * 8];
        pages.read_exact_at(&mut about, (at / PAGE * 8) as u64).ok()?;
        // The highest two bits say whether anything is there (proc_pid_pagemap(5)).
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

impl GuestMachine {
    /// Interrupts a thread that computes, and leaves it to itself if it only waits in a loop of up to `longest`
    /// instructions. Otherwise it goes on, unless something else has stopped it.
    pub(super) fn look_for_loop(&mut self, thread: ThreadId, longest: usize) -> Option<ThreadStop> {
        let (tid, pid) = (self.threads[thread].tid, self.process(thread).pid);
        let stop = tracee::interrupt(tid);
        if stop != ThreadStop::Other {
            return Some(stop);
        }
        let is_in_call = tracee::registers(tid).is_ok_and(|at| at.orig_rax as i64 >= 0);
        let found = if is_in_call {
            Err(Left::Alone)
        } else {
            seek(tid, longest).and_then(|length| Ok(is_back(pid, tid, length)?.then_some(length)))
        };
        match found {
            Ok(Some(length)) => self.spins(thread, length),
            Ok(None) | Err(Left::Alone) => tracee::go_on(tid, self.until(thread), 0),
            Err(Left::Stopped(stop)) => return Some(stop),
        }
        None
    }

    fn spins(&mut self, thread: ThreadId, length: usize) {
        self.put_off(thread); // others need their memory
        let thread = &mut self.threads[thread];
        thread.status = ThreadStatus::Spins(self.runs);
        (thread.is_in_loop, thread.loop_length) = (true, length);
    }

    /// Whether a thread that stands in a loop is still in it, or why it has stopped elsewhere.
    pub(super) fn still_spins(&mut self, thread: ThreadId) -> Result<bool, ThreadStop> {
        let (tid, pid) = (self.threads[thread].tid, self.process(thread).pid);
        let length = self.threads[thread].loop_length;
        self.clock.show();
        match is_back(pid, tid, length) {
            Ok(true) => {
                self.spins(thread, length);
                Ok(true)
            }
            Ok(false) | Err(Left::Alone) => Ok(false),
            Err(Left::Stopped(stop)) => Err(stop),
        }
    }

    /// What threads in loops, or for locks, wait for may have come, if others have run since they looked last.
    pub(super) fn wake_spinners(&mut self) {
        let is_idle = self.current.is_none() && self.ready.is_empty();
        let patience = if is_idle { 1 } else { PATIENCE };
        for thread in self.living.clone() {
            if let ThreadStatus::Spins(since) = self.threads[thread].status
                && self.runs - since >= patience
            {
                self.enqueue(thread);
            }
        }
        self.try_locks(patience);
    }
}
