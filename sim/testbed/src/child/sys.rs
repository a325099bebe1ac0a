//! Raw libc calls for forking and setting up the child.
//!
//! This is the crate's only unsafe code. Everything that `rustix` provides is used from there.
#![allow(unsafe_code)]

use std::io;
use std::os::fd::BorrowedFd;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rustix::process::{Pid, Resource, Rlimit, Signal};

/// Exit status of a child that panicked, the same as for any Rust program.
pub(super) const PANICKED: i32 = 101;

/// Runs `work` in a forked child, which exits with the returned status. If an output fd is given,
/// the child's stdout and stderr are redirected to it. The child evaluates `memory_bytes`.
///
/// The caller must ensure that the process is single-threaded, or that `work` needs no lock that
/// another thread may hold.
pub(super) fn fork(
    output: Option<BorrowedFd<'_>>,
    memory_bytes: impl FnOnce() -> u64,
    work: impl FnOnce() -> i32,
) -> io::Result<Pid> {
    let parent = rustix::process::getpid();
    // SAFETY: by the precondition above, no other thread holds a lock or is modifying data that the
    // child needs. The child leaves through `_exit` and never returns from this function.
    match unsafe { libc::fork() } {
        -1 => Err(io::Error::last_os_error()),
        0 => {
            let status = match set_up_child(parent, output, memory_bytes()) {
                Ok(()) => catch_unwind(AssertUnwindSafe(work)).unwrap_or(PANICKED),
                Err(error) => {
                    eprintln!("cannot prepare the child: {error}");
                    PANICKED
                }
            };
            // SAFETY: `_exit` terminates the process immediately. `exit` would run the parent's
            // `atexit` handlers and flush its buffers a second time.
            unsafe { libc::_exit(status) }
        }
        pid => Pid::from_raw(pid).ok_or_else(|| io::Error::other("fork returned an invalid pid")),
    }
}

/// Sets the child's parent-death signal, signal dispositions, output and resource limits.
fn set_up_child(parent: Pid, output: Option<BorrowedFd<'_>>, memory_bytes: u64) -> io::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    // If the parent died before the death signal was set, the signal never arrives.
    if rustix::process::getppid() != Some(parent) {
        // SAFETY: as above.
        unsafe { libc::_exit(PANICKED) }
    }
    for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGHUP] {
        // SAFETY: this ignores the signal and installs no handler.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
    // On allocation failure, std would allocate to print a backtrace and deadlock on a lock that it
    // already holds.
    // SAFETY: the child has one thread, so the environment is not read concurrently. `set_var` is
    // avoided because a thread of the parent may have held its lock.
    unsafe { libc::setenv(c"RUST_BACKTRACE".as_ptr(), c"0".as_ptr(), 1) };
    if let Some(output) = output {
        rustix::stdio::dup2_stdout(output)?;
        rustix::stdio::dup2_stderr(output)?;
    }
    limit(Resource::Data, memory_bytes)?;
    // Disable core dumps, so that a sweep in which every run aborts does not fill the disk.
    limit(Resource::Core, 0)
}

/// Sets a resource limit, capped at the inherited hard limit.
fn limit(resource: Resource, wanted: u64) -> io::Result<()> {
    let now = rustix::process::getrlimit(resource);
    let limit = Some(now.maximum.map_or(wanted, |maximum| maximum.min(wanted)));
    Ok(rustix::process::setrlimit(resource, Rlimit { current: limit, maximum: limit })?)
}
