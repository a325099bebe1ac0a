//! Turns an interrupted open of a FIFO into an emulated wait. See [`crate::scheduler::fifo`].

use std::os::fd::OwnedFd;

use rustix::fs::{FileType, Mode, OFlags};

use super::write::RED_ZONE;
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::scheduler::fifo::FifoOpen;
use crate::syscalls::changes::open_flags;
use crate::tracee::{self, Registers, Syscall};

/// Repeats the syscall in `regs` without blocking. Returns `None` unless it is an open of a FIFO.
pub(super) fn open_fifo(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    regs: &Registers,
) -> Option<FifoOpen> {
    let tid = sandbox.scheduler[thread].tid;
    let flags = open_flags(tid, &regs.syscall())?;
    let path_fd = inject_open(sandbox, thread, regs, libc::O_PATH)?;
    let link = format!("/proc/{tid}/fd/{path_fd}");
    let is_fifo =
        rustix::fs::stat(&link).is_ok_and(|it| FileType::from_raw_mode(it.st_mode).is_fifo());
    // A non-blocking open for writing needs a reader, which waiting writers must not notice.
    sandbox.scheduler.complete_fifo_opens(&sandbox.processes);
    let reader: Option<OwnedFd> = is_fifo
        .then(|| rustix::fs::open(&link, OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).ok())
        .flatten();
    close(sandbox, thread, path_fd);
    let fd = is_fifo
        .then(|| inject_open(sandbox, thread, regs, flags | libc::O_NONBLOCK | libc::O_CLOEXEC));
    drop(reader);
    sandbox.scheduler.discard_fifo_closes();
    let fd = fd.flatten()?;
    let open = sandbox.dup_guest_fd(thread, fd).and_then(|file| FifoOpen::new(fd, file, flags));
    if open.is_none() {
        close(sandbox, thread, fd);
    }
    open
}

/// Repeats an open of an existing file with other flags. Returns the fd.
fn inject_open(sandbox: &Sandbox, thread: ThreadId, regs: &Registers, flags: i32) -> Option<i32> {
    let tid = sandbox.scheduler[thread].tid;
    let flags = (flags & !libc::O_CREAT) as u64;
    let Syscall { number, args: [first, second, third, ..] } = regs.syscall();
    let (number, args) = match number {
        libc::SYS_openat2 => {
            // struct open_how: flags, mode, resolve.
            let [_, _, resolve] = tracee::read_words(tid, third);
            let how = regs.sp() - RED_ZONE - 24;
            tracee::write_words(tid, how, &[flags, 0, resolve]);
            (number, [first, second, how, 24])
        }
        libc::SYS_openat => (number, [first, second, flags, 0]),
        _ => (libc::SYS_openat, [libc::AT_FDCWD as u64, first, flags, 0]),
    };
    let result = sandbox.scheduler.inject_syscall(thread, number, args);
    (result >= 0).then_some(result as i32)
}

fn close(sandbox: &Sandbox, thread: ThreadId, fd: i32) {
    sandbox.scheduler.inject_syscall(thread, libc::SYS_close, [fd as u64]);
}
