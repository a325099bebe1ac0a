//! The crate's only unsafe code: a hook between `fork` and `execve`, and registering an fd with tokio.
#![allow(unsafe_code)]

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::Command;

use rustix::process::{Signal, set_parent_process_death_signal};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// Makes the command's process receive SIGTERM when the thread that spawned it exits, even if this
/// process is killed.
pub(crate) fn terminate_with_parent(command: &mut Command) {
    // SAFETY: the hook makes one syscall, and neither allocates nor takes a lock.
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::TERM))?)) };
}

/// Waits until `fd` is readable.
pub(crate) async fn readable(fd: OwnedFd) -> io::Result<()> {
    // SAFETY: an `OwnedFd` stays open and unchanged until the `AsyncFd` that owns it is dropped.
    let fd = unsafe { AsyncFd::register_with_interest(fd, Interest::READABLE) }?;
    fd.readable().await.map(drop)
}
