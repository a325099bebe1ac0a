//! The system calls that a child process makes between `fork` and `exec`.
#![allow(unsafe_code)]

use std::io::{self, PipeWriter};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{mem, ptr};

use rustix::process::{Signal, getpid, set_parent_process_death_signal};

/// The highest signal number on Linux.
const SIGNAL_MAX: libc::c_int = 64;

/// Makes each child of `command` reset its signal dispositions and mask, request SIGKILL for when
/// its parent thread exits, and write its pid to `pids`.
pub(crate) fn prepare_children(command: &mut Command, pids: PipeWriter) {
    let prepare = move || -> io::Result<()> {
        reset_signals();
        set_parent_process_death_signal(Some(Signal::KILL))?;
        rustix::io::write(&pids, &getpid().as_raw_nonzero().get().to_ne_bytes())?;
        Ok(())
    };
    // SAFETY: the closure calls only async-signal-safe functions and does not allocate.
    unsafe { command.pre_exec(prepare) };
}

/// Restores the default action of all signals and unblocks them. `exec` preserves ignored signals,
/// such as SIGHUP under `nohup` and SIGINT in a background job of a script.
fn reset_signals() {
    for signal in 1..=SIGNAL_MAX {
        // SAFETY: no handler is installed. The call fails for signals that cannot be changed.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
    // SAFETY: a zeroed `sigset_t` is the empty set, and the old set may be null.
    unsafe {
        let empty: libc::sigset_t = mem::zeroed();
        libc::sigprocmask(libc::SIG_SETMASK, &empty, ptr::null_mut());
    }
}
