//! Observes the writes to the log of a guest for which computations are declared. The output of
//! workloads and `exec` steps is part of the log.
//!
//! An additional seccomp filter stops the writes, and those to the log stop again at their exit.
//! These stops have no effect on the simulation unless a line matches a declaration.

use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::syscalls::{self, Operation};
use crate::tracee::{Syscall, ThreadStop};

/// Requests a stop at the exit of a syscall, if it writes to the log.
pub(super) fn observe_entry(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) {
    if sandbox.computation.options.declared.is_some()
        && syscalls::row(call.number).operation == Operation::Write
    {
        let file = sandbox.dup_guest_fd(thread, call.int(0));
        sandbox.scheduler[thread].is_in_log_write =
            file.is_some_and(|file| sandbox.is_logged_pipe(thread, &file));
    }
}

/// Returns true if the thread has completed a write to the log, and must wait before it continues.
/// If the write has an exit hook, the wait precedes the thread's next intercepted syscall instead.
pub(super) fn observe_exit(sandbox: &mut Sandbox, thread: ThreadId, stop: ThreadStop) -> bool {
    let must_wait = stop == ThreadStop::Syscall
        && std::mem::take(&mut sandbox.scheduler[thread].is_in_log_write)
        && sandbox.charge_log_lines(thread)
        && sandbox.scheduler[thread].exit_hook.is_none();
    if must_wait {
        sandbox.clock.read_back();
    }
    must_wait
}
