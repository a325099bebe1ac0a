//! Runs child processes with a deadline, isolated from the environment of the test.
#![allow(clippy::disallowed_methods)] // These threads and processes are not simulated.

use std::ffi::OsStr;
use std::io::{self, PipeReader, Read};
use std::os::fd::OwnedFd;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use crate::sys;

// These limits only detect hangs, so they must suffice on a loaded machine.
const PROCESS_TIMEOUT: Duration = Duration::from_secs(600);
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The variables that a child inherits, because it needs them to run or to record coverage.
const INHERITED: [&str; 6] =
    ["LD_LIBRARY_PATH", "LLVM_PROFILE_FILE", "PATH", "QEMU_LD_PREFIX", "RUST_MIN_STACK", "TMPDIR"];

/// Returns a command whose behaviour does not depend on how, or by which user, the test is run.
///
/// The child has a minimal environment, no home directory, no Docker daemon, an empty stdin, and no
/// ignored or blocked signals.
///
/// It is killed after ten minutes, which ends any wait for it or read from its pipes. It is also
/// killed when the thread that spawned it exits, so a failed test does not leave it running.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    let inherited = INHERITED.into_iter().filter_map(|name| Some((name, env::var_os(name)?)));
    command.env_clear().envs(inherited).stdin(Stdio::null());
    command.env("HOME", "/nonexistent").env("DOCKER_HOST", "unix:///nonexistent");
    let (reader, writer) = io::pipe().unwrap();
    sys::prepare_children(&mut command, writer);
    thread::spawn(move || watch_children(reader));
    command
}

/// Polls `ready` until it returns a value. Blocks the thread.
///
/// # Panics
///
/// Panics after two minutes, with a message that includes `what`.
#[track_caller]
pub fn wait_for<T>(what: &str, mut ready: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        if let Some(value) = ready() {
            return value;
        }
        assert!(Instant::now() < deadline, "timed out after {WAIT_TIMEOUT:?} waiting for {what}");
        thread::sleep(Duration::from_millis(10));
    }
}

/// Starts a watchdog for each pid in `pids`. Returns when the command is dropped.
fn watch_children(mut pids: PipeReader) {
    let mut bytes = [0; 4];
    while pids.read_exact(&mut bytes).is_ok() {
        let pid = Pid::from_raw(i32::from_ne_bytes(bytes)).unwrap();
        // This fails if the child has already been reaped.
        if let Ok(pidfd) = pidfd_open(pid, PidfdFlags::empty()) {
            thread::spawn(move || kill_at_deadline(pid, &pidfd));
        }
    }
}

/// Kills a process unless it exits within `PROCESS_TIMEOUT`.
fn kill_at_deadline(pid: Pid, pidfd: &OwnedFd) {
    let limit = Timespec { tv_sec: PROCESS_TIMEOUT.as_secs().try_into().unwrap(), tv_nsec: 0 };
    let mut fds = [PollFd::new(pidfd, PollFlags::IN)];
    if rustix::io::retry_on_intr(|| poll(&mut fds, Some(&limit))).unwrap() == 0 {
        let path = format!("/proc/{}/cmdline", pid.as_raw_nonzero());
        let line = fs::read_to_string(path).unwrap_or_default().replace('\0', " ");
        // This thread inherits the output capture of the test.
        eprintln!("killing `{}`: it did not exit within {PROCESS_TIMEOUT:?}", line.trim_end());
        let _ = pidfd_send_signal(pidfd, Signal::KILL);
    }
}
