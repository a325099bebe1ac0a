//! The `open` and `readlink` syscalls.

use std::str;

use super::{procfs, row};
use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult};
use crate::tracee::{self, Syscall};

pub(super) fn open(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    procfs::open(sandbox, thread, call).unwrap_or(SyscallResult::PassThrough)
}

/// Handles `readlink`: virtualizes the inode number in /proc/[pid]/fd links such as
/// `socket:[4711]`.
pub(super) fn readlink(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let Some(first) = row(call.number).file().and_then(|file| file.path_index()) else {
        return SyscallResult::PassThrough;
    };
    let [name, place, room] = [0, 1, 2].map(|index| call.args[first + index]);
    let tid = sandbox.scheduler[thread].tid;
    let path = tracee::read_c_string(tid, name);
    if path.starts_with('/') && !path.starts_with("/proc/") {
        return SyscallResult::PassThrough;
    }
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let link = tracee::read(tid, place, usize::try_from(result).ok()?);
        let (kind, number) = str::from_utf8(&link).ok()?.split_once(":[")?;
        let number = number.strip_suffix(']')?.parse().ok()?;
        let system = match kind {
            "socket" => sandbox.sockets.sockfs_device,
            "pipe" => sandbox.output.log().pipefs_device(),
            _ => 0,
        };
        let shown = sandbox.files.ids().inode(system, number);
        let shown = format!("{kind}:[{shown}]");
        let shown = &shown.as_bytes()[..shown.len().min(room as usize)];
        tracee::write(tid, place, shown);
        sandbox.scheduler.set_result(thread, shown.len() as i64);
        None
    }))
}

/// Requests the check for an open that the kernel is about to execute, if it has `O_RDWR`.
pub(crate) fn observe_open(sandbox: &mut Sandbox, thread: ThreadId, flags: i32) {
    sandbox.scheduler[thread].is_in_read_write_open =
        flags & (libc::O_ACCMODE | libc::O_PATH) == libc::O_RDWR;
}
