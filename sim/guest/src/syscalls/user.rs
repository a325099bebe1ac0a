//! Emulates uids and gids when Squall is not root and can map only its own user.
//!
//! Servers start as root and drop privileges, and some refuse to run as root. So `setuid` appears
//! to succeed, and files appear to belong to the current user.

use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult};
use crate::settings::GuestUser;
use crate::tracee::{self, Syscall};

/// Returns true if uids and gids are emulated rather than enforced by the kernel.
pub(super) fn ids_are_emulated() -> bool {
    !rustix::process::geteuid().is_root()
}

/// Handles the `setuid` and `setgid` families. Only the effective IDs are tracked.
pub(super) fn set(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    if !ids_are_emulated() {
        return SyscallResult::PassThrough;
    }
    let process = sandbox.scheduler[thread].process;
    let user = &mut sandbox.processes[process].user;
    let (current, requested) = match call.number {
        libc::SYS_setuid => (&mut user.uid, call.args[0]),
        libc::SYS_setreuid | libc::SYS_setresuid => (&mut user.uid, call.args[1]),
        libc::SYS_setgid => (&mut user.gid, call.args[0]),
        libc::SYS_setregid | libc::SYS_setresgid => (&mut user.gid, call.args[1]),
        _ => return SyscallResult::ReturnAsKernel(0), // supplementary groups
    };
    if requested as u32 != u32::MAX {
        *current = requested as u32; // -1 leaves the ID unchanged
    }
    SyscallResult::ReturnAsKernel(0)
}

/// Handles the `getuid` and `getgid` families.
pub(super) fn get(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    if !ids_are_emulated() {
        return SyscallResult::PassThrough;
    }
    let GuestUser { uid, gid } = sandbox.process(thread).user;
    let is_group =
        [libc::SYS_getgid, libc::SYS_getegid, libc::SYS_getresgid].contains(&call.number);
    let id = if is_group { gid } else { uid };
    if [libc::SYS_getresuid, libc::SYS_getresgid].contains(&call.number) {
        let tid = sandbox.scheduler[thread].tid;
        call.args[..3].iter().for_each(|address| tracee::write(tid, *address, &id.to_ne_bytes()));
        return SyscallResult::ReturnAsKernel(0);
    }
    SyscallResult::ReturnAsKernel(id.into())
}

/// Handles the `chown` family, which leaves the owner unchanged when IDs are emulated.
pub(super) fn chown(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    if !ids_are_emulated() {
        return SyscallResult::PassThrough;
    }
    let first = if call.number == libc::SYS_fchownat { 2 } else { 1 };
    sandbox.scheduler.modify_syscall(thread, |call| call.args[first..first + 2].fill(u64::MAX));
    SyscallResult::PassThroughThen(Box::new(|sandbox, thread, result| {
        // overlayfs cannot copy up a file whose real owner is not mapped.
        if matches!(-result as i32, libc::EPERM | libc::EACCES | libc::EOVERFLOW | libc::EINVAL) {
            sandbox.scheduler.set_result(thread, 0);
        }
        None
    }))
}
