//! Refuses `O_RDWR` opens of the simulated and hidden files in /proc.
//!
//! The fd is checked at the exit of the syscall, so the form of the path is irrelevant. The stops
//! that the check adds take no virtual time, are not traced and are not scheduling points.

use super::{Sandbox, ThreadId};
use crate::tracee;

impl Sandbox {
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
