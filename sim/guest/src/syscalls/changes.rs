//! Decodes the syscalls that change files, for `squall_disk::rollback`.
//!
//! If the host can lose power, a second seccomp filter stops these syscalls. Such a stop takes no
//! virtual time, is not traced and does not switch threads, so the run is the same without it.

use std::ffi::OsStr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::fs::{FileType, OFlags};
use squall_disk::rollback::TreeChange;

use super::{SyscallBuffers, bpf_instruction, buffers::moves_offset};
use crate::safe_open::GuestRoot;
use crate::sandbox::{Sandbox, ThreadId};
use crate::sysno;
use crate::tracee::{self, Syscall};

/// The `SECCOMP_RET_DATA` of a stop that only this filter requested. The main filter is installed
/// later, so its data takes precedence.
pub(crate) const TRACKING_STOP: u64 = 1;

const TRACKED: &[i64] = numbers! {
    SYS_write SYS_pwrite64 SYS_writev SYS_pwritev SYS_pwritev2 SYS_sendfile SYS_splice
    SYS_copy_file_range SYS_ftruncate SYS_truncate SYS_fallocate SYS_creat SYS_rename SYS_renameat
    SYS_renameat2 SYS_unlink SYS_unlinkat SYS_rmdir SYS_mkdir SYS_mkdirat SYS_link SYS_linkat
    SYS_mknod SYS_mknodat
};

/// Builds the seccomp(2) program that stops the syscalls which can change a file.
pub(crate) fn tracking_filter() -> Vec<u8> {
    let load = |at| bpf_instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, at, 0, 0);
    let jump = |test, value, yes, no| bpf_instruction(libc::BPF_JMP | test, value, yes, no);
    let [allow, stop] = [libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_TRACE | TRACKING_STOP as u32]
        .map(|action| bpf_instruction(libc::BPF_RET, action, 0, 0));
    let creates = (libc::O_CREAT | libc::O_TRUNC) as u32;
    let mut program = vec![load(0)];
    for (number, argument, test, value, [yes, no]) in [
        (libc::SYS_openat, 2, libc::BPF_JSET, creates, [stop, allow]),
        (sysno::SYS_open, 1, libc::BPF_JSET, creates, [stop, allow]),
    ] {
        let is_number = jump(libc::BPF_JEQ, number as u32, 0, 4);
        program.extend([is_number, load(16 + 8 * argument), jump(test, value, 0, 1), yes, no]);
    }
    for number in TRACKED {
        program.extend([jump(libc::BPF_JEQ, *number as u32, 0, 1), stop]);
    }
    program.push(allow);
    program.concat()
}

impl Sandbox {
    /// Records the file change, if any, of a syscall that the kernel is about to execute.
    pub(crate) fn track_change(&self, thread: ThreadId, call: &Syscall) {
        if self.files.is_full() {
            self.files.record(TreeChange::Commit); // frees the space of removed files
        }
        let change = match written_fd(call) {
            Some(fd) => self.decode_write(thread, call, fd),
            None => self.decode_fd_change(thread, call),
        };
        let change = change.or_else(|| {
            decode_path_change(self.threads[thread].tid, call).unwrap_or(Some(TreeChange::SyncAll))
        });
        change.into_iter().for_each(|change| self.files.record(change));
    }

    /// Returns a duplicate of a guest fd and its path, if it is a regular file.
    pub(super) fn regular_file(&self, thread: ThreadId, fd: i32) -> Option<(OwnedFd, PathBuf)> {
        let file = self.dup_guest_fd(thread, fd)?;
        let is_file = FileType::from_raw_mode(rustix::fs::fstat(&file).ok()?.st_mode).is_file();
        let path = is_file.then(|| current_path(&file))??;
        Some((file, path))
    }

    fn decode_write(&self, thread: ThreadId, call: &Syscall, fd: i32) -> Option<TreeChange> {
        let (file, path) = self.regular_file(thread, fd)?;
        let (tid, flags) = (self.threads[thread].tid, rustix::fs::fcntl_getfl(&file).ok()?);
        if flags.bits() as i32 & libc::O_DSYNC != 0 && !self.may_have_sync_fd(thread) {
            return Some(sync_change(path)); // another process passed this fd
        }
        let [_, _, _, fourth, fifth, _] = call.args;
        let (offset, len) = match call.number {
            libc::SYS_sendfile => (None, fourth),
            libc::SYS_splice | libc::SYS_copy_file_range => {
                ((fourth != 0).then(|| tracee::read_words::<1>(tid, fourth)[0]), fifth)
            }
            _ => {
                let len = SyscallBuffers::from_syscall(tid, call)?.total_len();
                ((!moves_offset(call)).then_some(fourth), len)
            }
        };
        let is_append = flags.contains(OFlags::APPEND)
            || call.number == libc::SYS_pwritev2 && call.int(5) & libc::RWF_APPEND != 0;
        let offset = offset.or_else(|| rustix::fs::tell(&file).ok()).filter(|_| !is_append);
        Some(TreeChange::Write { path, offset, len })
    }

    fn decode_fd_change(&self, thread: ThreadId, call: &Syscall) -> Option<TreeChange> {
        let [_, second, third, fourth, _, sixth] = call.args;
        let path = |index| Some(self.regular_file(thread, call.int(index))?.1);
        Some(match call.number {
            libc::SYS_ftruncate => match path(0)? {
                // The removal must not be undone without the truncation.
                path if is_deleted(&path) => TreeChange::Commit,
                path => TreeChange::Resize { path, len: second },
            },
            libc::SYS_fallocate if call.int(1) != libc::FALLOC_FL_KEEP_SIZE => {
                let len = if call.int(1) == 0 { 0 } else { fourth };
                TreeChange::Allocate { path: path(0)?, zeroed: third..third.saturating_add(len) }
            }
            libc::SYS_mmap if call.int(2) & libc::PROT_WRITE != 0 => {
                TreeChange::Map { path: path(4)?, range: sixth..sixth.saturating_add(second) }
            }
            _ => return None,
        })
    }
}

/// Returns the fd that a syscall writes to.
pub(super) fn written_fd(call: &Syscall) -> Option<i32> {
    const TO_FIRST: &[i64] =
        numbers!(SYS_write SYS_pwrite64 SYS_writev SYS_pwritev SYS_pwritev2 SYS_sendfile);
    match call.number {
        libc::SYS_splice | libc::SYS_copy_file_range => Some(call.int(2)),
        number => TO_FIRST.contains(&number).then(|| call.int(0)),
    }
}

/// Returns the flags of a syscall that opens a file.
pub(crate) fn open_flags(tid: i32, call: &Syscall) -> Option<i32> {
    match call.number {
        sysno::SYS_open => Some(call.int(1)),
        libc::SYS_openat => Some(call.int(2)),
        libc::SYS_openat2 => Some(tracee::read_words::<1>(tid, call.args[2])[0] as i32),
        sysno::SYS_creat => Some(libc::O_CREAT | libc::O_TRUNC),
        _ => None,
    }
}

/// Returns the guest path of one of our fds.
pub(super) fn current_path(file: &OwnedFd) -> Option<PathBuf> {
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()
}

/// Returns the change that a sync of `path` makes. A removed file may have another name.
pub(super) fn sync_change(path: PathBuf) -> TreeChange {
    if is_deleted(&path) { TreeChange::SyncAll } else { TreeChange::Sync(path) }
}

fn is_deleted(path: &Path) -> bool {
    path.as_os_str().as_bytes().ends_with(b" (deleted)")
}

/// Decodes a syscall with path arguments. Fails if it may change a file that cannot be identified.
fn decode_path_change(tid: i32, call: &Syscall) -> io::Result<Option<TreeChange>> {
    // Each path as the argument indices of its directory fd and its name.
    let arguments: &[(Option<usize>, usize)] = match call.number {
        sysno::SYS_open | sysno::SYS_creat | libc::SYS_truncate | sysno::SYS_mknod => &[(None, 0)],
        sysno::SYS_unlink | sysno::SYS_rmdir | sysno::SYS_mkdir => &[(None, 0)],
        libc::SYS_openat | libc::SYS_openat2 | libc::SYS_mknodat => &[(Some(0), 1)],
        libc::SYS_unlinkat | libc::SYS_mkdirat => &[(Some(0), 1)],
        sysno::SYS_link | sysno::SYS_symlink => &[(None, 1)],
        libc::SYS_symlinkat => &[(Some(1), 2)],
        libc::SYS_linkat => &[(Some(2), 3)],
        sysno::SYS_rename => &[(None, 0), (None, 1)],
        libc::SYS_renameat | libc::SYS_renameat2 => &[(Some(0), 1), (Some(2), 3)],
        _ => return Ok(None),
    };
    let flags = open_flags(tid, call);
    if flags.is_some_and(|flags| flags & (libc::O_CREAT | libc::O_TRUNC) == 0) {
        return Ok(None);
    }
    let new_len = match flags {
        Some(flags) => (flags & libc::O_TRUNC != 0).then_some(0),
        None => (call.number == libc::SYS_truncate).then_some(call.args[1]),
    };
    let root = GuestRoot::new(format!("/proc/{tid}/root").as_ref())?;
    let (mut paths, mut replaces) = (Vec::new(), false);
    for (directory, name) in arguments {
        let directory = directory.map_or(libc::AT_FDCWD, |index| call.int(index));
        let path = absolute_path(tid, directory, call.args[*name])?;
        if (flags.is_some() || new_len.is_some())
            && let Ok(path) = root.real_path(&path)
        {
            return Ok(new_len.map(|len| TreeChange::Resize { path, len }));
        }
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return Ok(None) };
        // Only the guest can follow the links in /proc/self/fd.
        let is_magic =
            flags.is_none() && ["/proc", "/dev/fd"].iter().any(|it| path.starts_with(it));
        match root.real_path(parent) {
            Ok(parent) => paths.push(parent.join(name)),
            Err(error) if is_magic => return Err(error),
            Err(_) => return Ok(None), // the syscall fails too
        }
        replaces = paths.len() == 2 && root.exists(&path);
    }
    Ok(Some(TreeChange::Entries { paths, replaces }))
}

/// Returns a path argument, relative to the thread's root directory.
fn absolute_path(tid: i32, directory: i32, address: u64) -> io::Result<PathBuf> {
    let bytes = tracee::read(tid, address, libc::PATH_MAX as usize);
    let name = Path::new(OsStr::from_bytes(bytes.split(|it| *it == 0).next().unwrap_or_default()));
    let base = match directory {
        _ if name.is_absolute() => return Ok(name.to_owned()),
        libc::AT_FDCWD => fs::read_link(format!("/proc/{tid}/cwd"))?,
        directory => fs::read_link(format!("/proc/{tid}/fd/{directory}"))?,
    };
    let base = base.strip_prefix(fs::read_link(format!("/proc/{tid}/root"))?);
    Ok(Path::new("/").join(base.map_err(io::Error::other)?).join(name))
}
