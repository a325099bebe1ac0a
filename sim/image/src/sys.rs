//! The crate's only unsafe code: a hook between `fork` and `execve`.
#![allow(unsafe_code)]

use std::os::unix::process::CommandExt;
use std::process::Command;

use rustix::process::{Signal, set_parent_process_death_signal};

/// Makes the command's process receive SIGTERM when the thread that spawned it exits, even if this
/// process is killed.
pub(crate) fn terminate_with_parent(command: &mut Command) {
    // SAFETY: the hook makes one syscall, and neither allocates nor takes a lock.
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::TERM))?)) };
}
