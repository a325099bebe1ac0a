//! Operations on the fds of this process and of guests.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::path::PathBuf;

use rustix::fs::FileType;
use rustix::pipe::{PipeFlags, fcntl_setpipe_size, pipe_with};

/// Returns the link to one of our fds in /proc.
pub(crate) fn link(file: impl AsFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_fd().as_raw_fd()).into()
}

/// Returns the path of one of our fds. For a file in a sandbox, it is the path that the guest sees.
pub(crate) fn path(file: impl AsFd) -> io::Result<PathBuf> {
    fs::read_link(link(file.as_fd()))
}

pub(crate) fn file_type(file: impl AsFd) -> FileType {
    rustix::fs::fstat(file).map_or(FileType::Unknown, |stat| FileType::from_raw_mode(stat.st_mode))
}

/// Returns true if the fd has any of these open(2) flags.
pub(crate) fn has_flag(file: impl AsFd, flags: i32) -> bool {
    rustix::fs::fcntl_getfl(file).is_ok_and(|all| all.bits() as i32 & flags != 0)
}

/// Returns the number of unread bytes (`FIONREAD`).
pub(crate) fn unread_bytes(file: impl AsFd) -> u64 {
    rustix::io::ioctl_fionread(file).unwrap_or(0)
}

/// Returns the fds of a process, each with its link in /proc.
pub(crate) fn list(pid: i32) -> impl Iterator<Item = (i32, PathBuf)> {
    let entries = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
}

/// Creates a pipe for a guest's output. Returns the read end, which is non-blocking, and the write end.
pub(crate) fn output_pipe(capacity_bytes: usize) -> io::Result<(File, OwnedFd)> {
    let (reader, writer) = pipe_with(PipeFlags::CLOEXEC)?;
    fcntl_setpipe_size(&reader, capacity_bytes)?;
    rustix::io::ioctl_fionbio(&reader, true)?;
    Ok((reader.into(), writer))
}
