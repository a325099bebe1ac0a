//! Syncs and synchronous writes. They wait for the simulated disk, and are subject to its faults.
//!
//! A seccomp filter cannot test the flags of an fd. A process that has opened a file with `O_SYNC`
//! or `O_DSYNC` therefore stops at every syscall, but only its writes to such files are intercepted.

use std::fs;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use squall_disk::rollback::TreeChange;
use squall_host::disk::ExternalAccess;

use super::changes::{current_path, open_flags, sync_change, written_fd};
use super::files::{DiskResult, disk_fd_path, on_disk, submit_to_disk};
use crate::proc;
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, ThreadId, ThreadWait, fail};
use crate::tracee::Syscall;

/// The `pwritev2` flags that make one write synchronous.
const SYNC_WRITE_FLAGS: i32 = libc::RWF_SYNC | libc::RWF_DSYNC;
/// Number of syscall stops between checks of whether a process still has a synchronous fd.
const STOPS_PER_FD_CHECK: u32 = 1_024;

/// Handles `fsync`, `fdatasync`, `sync`, `syncfs` and `msync`.
pub(super) fn fsync(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (path, file) = match call.number {
        libc::SYS_msync if call.int(2) & libc::MS_SYNC == 0 => {
            return Err(SyscallResult::PassThrough);
        }
        libc::SYS_syncfs | libc::SYS_msync if syncs_only_tmpfs(sandbox, thread, call) => {
            return Err(SyscallResult::PassThrough);
        }
        libc::SYS_sync | libc::SYS_syncfs | libc::SYS_msync => (PathBuf::from("/"), None),
        _ => {
            let path =
                disk_fd_path(sandbox, thread, call.int(0)).ok_or(SyscallResult::PassThrough)?;
            (path, sandbox.dup_guest_fd(thread, call.int(0)))
        }
    };
    Ok(SyscallResult::Block(wait_for_sync(sandbox, thread, *call, &path, file, 0)))
}

/// Returns true if all files of a `syncfs` or `msync` are on a tmpfs.
fn syncs_only_tmpfs(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> bool {
    let paths = match call.number {
        libc::SYS_msync => mapped_paths(sandbox.process(thread).pid, call),
        _ => Vec::from_iter(
            sandbox.dup_guest_fd(thread, call.int(0)).as_ref().and_then(current_path),
        ),
    };
    let is_in_memory =
        |path: PathBuf| on_disk(path).is_none_or(|it| sandbox.is_on_tmpfs(thread, &it));
    !paths.is_empty() && paths.into_iter().all(is_in_memory)
}

/// Returns true for a `pwritev2` whose flags make it synchronous.
fn has_sync_flag(call: &Syscall) -> bool {
    call.number == libc::SYS_pwritev2 && call.int(5) & SYNC_WRITE_FLAGS != 0
}

impl Sandbox {
    /// Prepares an intercepted syscall for execution by the kernel: records its change, and adds
    /// the sync to a synchronous write.
    pub(crate) fn prepare_file_syscall(
        &mut self,
        thread: ThreadId,
        call: Syscall,
        result: SyscallResult,
    ) -> SyscallResult {
        if !matches!(result, SyscallResult::PassThrough | SyscallResult::PassThroughThen(_)) {
            return result;
        }
        if let Some(flags) = open_flags(self.threads[thread].tid, &call) {
            self.observe_open(thread, flags);
            // `O_SYNC` includes the bit of `O_DSYNC`.
            if flags & libc::O_DSYNC != 0 {
                self.processes[self.threads[thread].process].sync_fd_stops = STOPS_PER_FD_CHECK;
            }
        }
        if self.tracks_changes {
            self.track_change(thread, &call);
        }
        let Some((file, path)) = self.sync_write_target(thread, &call) else { return result };
        SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, written| {
            if let SyscallResult::PassThroughThen(hook) = result {
                hook(sandbox, thread, written); // the hooks of writes do not block
            }
            (written > 0).then(|| wait_for_sync(sandbox, thread, call, &path, Some(file), written))
        }))
    }

    /// Returns the file and its path, if the syscall is a synchronous write to the disk.
    pub(crate) fn sync_write_target(
        &self,
        thread: ThreadId,
        call: &Syscall,
    ) -> Option<(OwnedFd, PathBuf)> {
        let fd =
            written_fd(call).filter(|_| has_sync_flag(call) || self.may_have_sync_fd(thread))?;
        let (file, path) = self.regular_file(thread, fd)?;
        let is_sync = has_sync_flag(call) || is_sync_fd(&file);
        (is_sync && !self.is_on_tmpfs(thread, &path)).then_some((file, on_disk(path)?))
    }

    pub(crate) fn may_have_sync_fd(&self, thread: ThreadId) -> bool {
        self.process(thread).sync_fd_stops > 0
    }

    /// Counts a syscall stop of a process that may have a synchronous fd, and periodically checks
    /// whether it still has one.
    pub(crate) fn count_sync_fd_stop(&mut self, thread: ThreadId) {
        let process = self.threads[thread].process;
        self.processes[process].sync_fd_stops -= 1;
        if self.may_have_sync_fd(thread) {
            return;
        }
        let entries = fs::read_dir(format!("/proc/{}/fd", self.processes[process].pid));
        let fds = entries.into_iter().flatten().flatten();
        let mut fds = fds.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        if fds.any(|fd| self.dup_guest_fd(thread, fd).is_some_and(|file| is_sync_fd(&file))) {
            self.processes[process].sync_fd_stops = STOPS_PER_FD_CHECK;
        }
    }
}

fn is_sync_fd(file: &OwnedFd) -> bool {
    rustix::fs::fcntl_getfl(file).is_ok_and(|flags| flags.bits() as i32 & libc::O_DSYNC != 0)
}

/// Submits a sync of `file` to the disk. If it succeeds, the syscall returns `value`.
fn wait_for_sync(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: Syscall,
    path: &Path,
    file: Option<OwnedFd>,
    value: i64,
) -> ThreadWait {
    let complete = move |sandbox: &mut Sandbox, thread, result: DiskResult| {
        if sandbox.tracks_changes {
            // The file may have been renamed during the wait.
            let paths = match call.number {
                libc::SYS_msync => mapped_paths(sandbox.process(thread).pid, &call),
                _ => Vec::from_iter(file.as_ref().and_then(current_path)),
            };
            let changes = match result {
                Ok(_) if paths.is_empty() => vec![TreeChange::SyncAll],
                Ok(_) => paths.into_iter().map(sync_change).collect(),
                Err(libc::EIO) => paths.into_iter().map(TreeChange::FailedSync).collect(),
                Err(_) => Vec::new(),
            };
            changes.into_iter().for_each(|change| sandbox.files.record(change));
        }
        result.map_or_else(fail, |_| SyscallResult::Return(value))
    };
    submit_to_disk(sandbox, thread, (ExternalAccess::Sync, path), Vec::new(), complete)
}

/// Returns the files that are mapped in the address range of an `msync`.
fn mapped_paths(pid: i32, call: &Syscall) -> Vec<PathBuf> {
    let [start, len, ..] = call.args;
    let mut mappings = proc::mappings(pid);
    mappings.retain(|it| it.start < start.saturating_add(len) && start < it.end);
    let links =
        mappings.iter().map(|it| format!("/proc/{pid}/map_files/{:x}-{:x}", it.start, it.end));
    links.filter_map(|link| fs::read_link(link).ok()).collect()
}
