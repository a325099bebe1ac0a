//! Refuses `O_RDWR` opens of the simulated and hidden files in /proc.
//!
//! The fd is checked at the exit of the syscall, so the form of the path is irrelevant. The stops
//! that the check adds take no virtual time, are not traced and are not scheduling points.

use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::syscalls::procfs::is_refused_proc_fd;
use crate::tracee;

/// Checks the result of an open at its syscall-exit stop, and may replace it with `EACCES`.
pub(super) fn check_read_write_open(sandbox: &mut Sandbox, thread: ThreadId) {
    let tid = sandbox.scheduler[thread].tid;
    let Ok(exit) = tracee::registers(tid) else { return };
    if let Ok(fd @ 0..) = i32::try_from(exit.result())
        && is_refused_proc_fd(sandbox, thread, fd)
    {
        // Injection fails only if the thread was killed.
        let _ = tracee::inject(tid, exit.syscall_address(), libc::SYS_close, [fd as u64]);
        sandbox.scheduler.set_result(thread, -i64::from(libc::EACCES));
    }
}
