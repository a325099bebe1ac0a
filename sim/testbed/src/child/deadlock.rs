//! Detects from `/proc` that every thread of a child process is blocked on a futex.

use std::fs;
use std::time::{Duration, Instant};

use rustix::process::Pid;

/// Minimum time between two samples.
pub(super) const INTERVAL: Duration = Duration::from_millis(50);

/// Detects a deadlocked process by comparing consecutive samples of its threads' syscalls.
pub(super) struct Detector {
    pid: Pid,
    previous: Option<Vec<String>>,
    sampled: Instant,
}

impl Detector {
    pub(super) fn new(pid: Pid) -> Self {
        Self { pid, previous: None, sampled: Instant::now() }
    }

    /// Returns true if all threads are in the same `futex` calls as in the previous sample, and at
    /// least one has no timeout. The engine's watchdog always has one.
    ///
    /// One sample is not enough, because the threads are not read atomically. Returns false if
    /// `/proc` does not expose the process's syscalls.
    pub(super) fn is_deadlocked(&mut self) -> bool {
        if self.sampled.elapsed() < INTERVAL {
            return false;
        }
        self.sampled = Instant::now();

        let current =
            futex_calls(self.pid).filter(|calls| calls.iter().any(|call| !has_timeout(call)));
        let previous = std::mem::replace(&mut self.previous, current);
        previous.is_some() && previous == self.previous
    }
}

/// Returns each thread's `futex` call with its arguments, or `None` if any thread is doing something else.
/// See proc_pid_syscall(5).
fn futex_calls(pid: Pid) -> Option<Vec<String>> {
    let futex = format!("{} ", libc::SYS_futex);
    let threads = fs::read_dir(format!("/proc/{}/task", pid.as_raw_nonzero())).ok()?;
    threads
        .map(|thread| fs::read_to_string(thread.ok()?.path().join("syscall")).ok())
        .map(|call| call.filter(|call| call.starts_with(&futex)))
        .collect()
}

/// Returns true if the fourth argument of a `futex` call, the timeout, is not null.
fn has_timeout(call: &str) -> bool {
    call.split(' ').nth(4) != Some("0x0")
}
