//! Blocking file locks (`flock` and `fcntl`).
//!
//! A lock is released by an unlock, a close or an exit, most of which are not intercepted. All of
//! them require some thread to run, so blocked requests are retried after other threads have run.

use std::mem::offset_of;

use super::Scheduler;
use super::thread::GuestThread;
use super::wait::ThreadWait;
use crate::clock::GuestClock;
use crate::processes::{ProcessId, Processes, ThreadId};
use crate::tracee::{self, Syscall};

/// Maximum wait chain length for deadlock detection, as in Linux (`MAX_DEADLK_ITERATIONS` in
/// fs/locks.c).
const CHAIN_MAX: usize = 10;
/// Retry interval for a lock that another host may hold.
const RETRY_INTERVAL_NS: u64 = 1_000_000;

/// Returns the non-blocking form of a flock(2) operation or fcntl(2) lock command.
pub(crate) fn nonblocking_command(number: i64, how: i32) -> i32 {
    match (number, how) {
        (libc::SYS_flock, how) => how | libc::LOCK_NB,
        (_, libc::F_SETLKW) => libc::F_SETLK,
        _ => libc::F_OFD_SETLK,
    }
}

fn is_taken(result: i64) -> bool {
    [-libc::EAGAIN, -libc::EACCES].contains(&(result as i32))
}

impl<C> Scheduler<C> {
    /// Handles the result of a non-blocking lock attempt. If the lock is held elsewhere, returns
    /// the condition to block on.
    pub(crate) fn wait_for_lock(
        &mut self,
        processes: &Processes,
        clock: &GuestClock,
        thread: ThreadId,
        result: i64,
        is_shared: bool,
    ) -> Option<ThreadWait> {
        if !is_taken(result) {
            return None;
        }
        if self.is_deadlock(processes, thread) {
            self.set_result(thread, -i64::from(libc::EDEADLK));
            return None;
        }
        Some(ThreadWait {
            lock_since: Some(self.runs),
            until_ns: is_shared.then(|| clock.now_ns + RETRY_INTERVAL_NS),
            needs_restart: true,
            ..ThreadWait::default()
        })
    }

    /// Retries blocked lock requests in FIFO order, if threads have run at least `min_runs` times
    /// since the last retry.
    pub(super) fn try_locks(&mut self, processes: &Processes, min_runs: u64) {
        if self.runs - self.locks_tried < min_runs {
            return;
        }
        self.locks_tried = self.runs;
        for thread in self.waiters(|wait| wait.lock_since) {
            let Syscall { number, args: [file, how, lock, ..] } =
                self.threads[thread].registers.syscall();
            let how = nonblocking_command(number, how as i32) as u64;
            let result = self.inject_syscall(thread, number, [file, how, lock]);
            if !is_taken(result) {
                self.complete_syscall(processes, thread, result);
            } else if self.is_deadlock(processes, thread) {
                self.complete_syscall(processes, thread, -i64::from(libc::EDEADLK));
            }
        }
    }

    /// Returns true if blocking this thread would create a cycle of processes waiting for locks.
    fn is_deadlock(&self, processes: &Processes, thread: ThreadId) -> bool {
        let process = self.threads[thread].process;
        let waits = |thread: &ThreadId| self.threads[*thread].wait.lock_since.is_some();
        let mut next = Some(thread);
        for _ in 0..CHAIN_MAX {
            match next.and_then(|thread| self.lock_holder(processes, thread)) {
                None => return false,
                Some(holder) if holder == process => return true,
                Some(holder) => next = self.threads_of(holder).into_iter().find(waits),
            }
        }
        false
    }

    /// Returns the process that holds the POSIX record lock a thread is waiting for. `flock` and
    /// OFD locks have no owning process.
    fn lock_holder(&self, processes: &Processes, thread: ThreadId) -> Option<ProcessId> {
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let Syscall { number, args: [file, command, flock, ..] } = registers.syscall();
        if number != libc::SYS_fcntl || command as i32 != libc::F_SETLKW {
            return None;
        }
        let request = tracee::read(*tid, flock, size_of::<libc::flock>());
        let query = [file, libc::F_GETLK as u64, flock];
        self.inject_syscall(thread, libc::SYS_fcntl, query);
        let pid = tracee::read_u32(*tid, flock + offset_of!(libc::flock, l_pid) as u64)?;
        tracee::write(*tid, flock, &request);
        let is_holder =
            |id: &ProcessId| processes[*id].is_alive() && processes[*id].inner_pid == pid as i32;
        processes.ids().find(is_holder)
    }
}
