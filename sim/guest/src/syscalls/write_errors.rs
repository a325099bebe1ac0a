//! Reports the pending error of a socket to a write, although writes are normally not intercepted.
//!
//! A write to a failed TCP connection raises SIGPIPE, which is a ptrace stop even if the signal is
//! ignored. UDP has no such signal, so threads stop at every syscall while an error is pending.
//! Those stops take no virtual time, but make a loop of native syscalls about ten times slower.

use std::os::fd::OwnedFd;

use super::{Operation, row};
use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::sockets::SocketId;
use crate::tracee::{self, Syscall};

/// Returns the UDP socket that a write syscall names, if it has a pending error.
pub(crate) fn udp_socket_with_error(
    sandbox: &Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> Option<(SocketId, OwnedFd)> {
    let file =
        sandbox.sockets.has_udp_error().then(|| sandbox.dup_guest_fd(thread, call.int(0)))??;
    let id = sandbox.sockets.find(&file).filter(|id| sandbox.sockets.is_udp_with_error(*id))?;
    Some((id, file))
}

/// At the stop for a SIGPIPE, replaces the EPIPE of a write with the error of its connection.
/// Returns true if it did, in which case the signal must be discarded.
pub(crate) fn replace_broken_pipe(sandbox: &mut Sandbox, thread: ThreadId) -> bool {
    let errno = take_connection_error(sandbox, thread).filter(|errno| *errno != libc::EPIPE);
    errno.inspect(|errno| sandbox.scheduler.set_result(thread, -i64::from(*errno))).is_some()
}

fn take_connection_error(sandbox: &mut Sandbox, thread: ThreadId) -> Option<i32> {
    let (regs, result) = tracee::interrupted_syscall(sandbox.scheduler[thread].tid)?;
    let call = regs.syscall();
    let is_write = matches!(row(call.number).operation, Operation::Write | Operation::Send);
    if !is_write || result != -i64::from(libc::EPIPE) {
        return None;
    }
    let file = sandbox.dup_guest_fd(thread, call.int(0))?;
    let id = sandbox.sockets.find(&file)?;
    sandbox.sockets.get(id)?.take_error(&file)
}
