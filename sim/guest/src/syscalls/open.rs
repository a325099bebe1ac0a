//! The `open`, `symlink` and `readlink` syscalls.

use std::str;

use super::changes::open_flags;
use super::{files, procfs, row};
use crate::processes::ThreadId;
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult};
use crate::tracee::{self, Syscall};

pub(super) fn open(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    files::modify_then(sandbox, thread, call, restrict_procfs)
        .unwrap_or_else(|_| restrict_procfs(sandbox, thread, call))
}

fn restrict_procfs(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let flags = open_flags(sandbox.scheduler[thread].tid, call).unwrap_or(0);
    match flags & (libc::O_ACCMODE | libc::O_PATH) {
        libc::O_RDWR => procfs::open_read_write(),
        _ => procfs::open(sandbox, thread, call).unwrap_or(SyscallResult::PassThrough),
    }
}

pub(super) fn symlink(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let target = tracee::read_c_string(sandbox.scheduler[thread].tid, call.args[0]);
    procfs::on_symlink(sandbox, &target);
    files::modify(sandbox, thread, call)
}

/// Handles `readlink`: virtualizes the inode number in /proc/[pid]/fd links such as
/// `socket:[4711]`.
pub(super) fn readlink(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let Some(first) = row(call.number).file().and_then(|file| file.path_index()) else {
        return SyscallResult::PassThrough;
    };
    let [name, buffer, capacity] = [0, 1, 2].map(|index| call.args[first + index]);
    let tid = sandbox.scheduler[thread].tid;
    let path = tracee::read_c_string(tid, name);
    if path.starts_with('/') && !path.starts_with("/proc/") {
        return SyscallResult::PassThrough;
    }
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let link = tracee::read(tid, buffer, usize::try_from(result).ok()?);
        let (kind, number) = str::from_utf8(&link).ok()?.split_once(":[")?;
        let number = number.strip_suffix(']')?.parse().ok()?;
        let device = match kind {
            "socket" => sandbox.sockets.sockfs_device,
            "pipe" => sandbox.output.log().pipes[0].pipefs_device(),
            _ => 0,
        };
        let shown = sandbox.files.ids().inode(device, number);
        let shown = format!("{kind}:[{shown}]");
        let shown = &shown.as_bytes()[..shown.len().min(capacity as usize)];
        tracee::write(tid, buffer, shown);
        sandbox.scheduler.set_result(thread, shown.len() as i64);
        None
    }))
}
