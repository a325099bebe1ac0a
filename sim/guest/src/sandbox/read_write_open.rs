//! Refuses `O_RDWR` opens of the simulated and hidden files in /proc.
//!
//! The fd is checked at the exit of the syscall, so the form of the path is irrelevant. The stops
//! that the check adds take no virtual time, are not traced and are not scheduling points.

use super::{Sandbox, ThreadId};
use crate::sys::ptrace::event_message;
use crate::syscalls::changes::open_flags;
use crate::tracee::{self, Registers};

/// The `SECCOMP_RET_DATA` of an open that stops only for this check.
pub(crate) const READ_WRITE_OPEN_STOP: u64 = 2;

impl Sandbox {
    /// Handles a seccomp stop with these registers and resumes the thread, if the stop is a
    /// [`READ_WRITE_OPEN_STOP`]. Returns false for any other stop.
    pub(super) fn handle_read_write_open(&mut self, thread: ThreadId, entry: &Registers) -> bool {
        let (tid, call) = (self.threads[thread].tid, entry.syscall());
        let Some(flags) = open_flags(tid, &call) else { return false };
        if flags & libc::O_RDWR == 0
            || !event_message(tid).is_ok_and(|data| data == READ_WRITE_OPEN_STOP)
        {
            return false;
        }
        // This stop replaces that of the tracking filter.
        if self.tracks_changes && flags & (libc::O_CREAT | libc::O_TRUNC) != 0 {
            self.clock.read_back();
            self.track_change(thread, &call);
        }
        self.observe_open(thread, flags);
        self.resume_transparently(thread);
        true
    }

    /// Requests the check for an open that the kernel is about to execute, if it has `O_RDWR`.
    pub(crate) fn observe_open(&mut self, thread: ThreadId, flags: i32) {
        self.threads[thread].is_in_read_write_open =
            flags & (libc::O_ACCMODE | libc::O_PATH) == libc::O_RDWR;
    }

    /// Checks the result of an open at its syscall-exit stop, and may replace it with `EACCES`.
    pub(super) fn check_read_write_open(&mut self, thread: ThreadId) {
        let tid = self.threads[thread].tid;
        let Ok(exit) = tracee::registers(tid) else { return };
        if let Ok(fd @ 0..) = i32::try_from(exit.result())
            && self.is_refused_proc_fd(thread, fd)
        {
            // Injection fails only if the thread was killed.
            let _ = tracee::inject(tid, exit.syscall_address(), libc::SYS_close, [fd as u64]);
            self.set_result(thread, -i64::from(libc::EACCES));
        }
    }
}
