//! Resolves the file arguments of a syscall as the kernel does for the guest.
//!
//! The results are `O_PATH` fds. Symlinks are resolved within the guest's root directory.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

use super::row::FileArgument;
use crate::safe_open::GuestRoot;
use crate::tracee::{self, Syscall};

/// Opens a file argument. `follows` is true if a final symlink is followed.
pub(super) fn open_argument(
    tid: i32,
    call: &Syscall,
    file: FileArgument,
    follows: bool,
) -> Option<File> {
    let name = file.path(call).map(|address| read_path(tid, address)).unwrap_or_default();
    if name.as_os_str().is_empty() && file.fd(call) != libc::AT_FDCWD {
        return open_fd(tid, file.fd(call));
    }
    open_path(tid, &absolute_path(tid, file.fd(call), &name).ok()?, follows)
}

/// Opens the directory that contains the entry which a path argument names.
pub(super) fn open_parent(tid: i32, call: &Syscall, file: FileArgument) -> Option<File> {
    let path = absolute_path(tid, file.fd(call), &read_path(tid, file.path(call)?)).ok()?;
    open_path(tid, path.parent()?, true)
}

pub(super) fn open_fd(tid: i32, fd: i32) -> Option<File> {
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    rustix::fs::open(format!("/proc/{tid}/fd/{fd}"), flags, Mode::empty()).ok().map(File::from)
}

pub(super) fn open_path(tid: i32, path: &Path, follows: bool) -> Option<File> {
    // Only the guest can follow these links. libc uses them to implement `fchmodat`.
    let fd = ["/proc/self/fd", "/proc/thread-self/fd", "/dev/fd"]
        .iter()
        .find_map(|prefix| path.strip_prefix(prefix).ok()?.to_str()?.parse().ok());
    match fd {
        Some(fd) if follows => open_fd(tid, fd),
        _ => GuestRoot::for_process(tid).ok()?.find(path, follows).ok(),
    }
}

pub(super) fn read_path(tid: i32, address: u64) -> PathBuf {
    let bytes = tracee::read(tid, address, libc::PATH_MAX as usize);
    OsStr::from_bytes(bytes.split(|it| *it == 0).next().unwrap_or_default()).into()
}

/// Converts a path that starts at a directory fd to one that starts at the thread's root directory.
pub(super) fn absolute_path(tid: i32, directory: i32, name: &Path) -> io::Result<PathBuf> {
    let base = match directory {
        _ if name.is_absolute() => return Ok(name.to_owned()),
        libc::AT_FDCWD => fs::read_link(format!("/proc/{tid}/cwd"))?,
        directory => fs::read_link(format!("/proc/{tid}/fd/{directory}"))?,
    };
    let base = base.strip_prefix(fs::read_link(format!("/proc/{tid}/root"))?);
    Ok(Path::new("/").join(base.map_err(io::Error::other)?).join(name))
}
