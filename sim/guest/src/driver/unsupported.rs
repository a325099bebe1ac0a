//! Reports the use of unsupported syscalls.
//!
//! Many programs fall back to another syscall, so the call alone only adds a note to the run. The
//! run is inconclusive if the process then fails.

use crate::processes::ThreadId;
use crate::sandbox::Sandbox;
use crate::syscalls;
use crate::tracee::{self, Registers};

/// Fails the syscall at whose entry the thread is stopped with ENOSYS, and reports it.
pub(super) fn reject_syscall(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    entry: &Registers,
    limitation: &str,
) {
    let result = -i64::from(libc::ENOSYS);
    tracee::set_registers(
        sandbox.scheduler[thread].tid,
        &entry.without_syscall().with_result(result),
    );
    let number = entry.syscall().number;
    let name = match syscalls::row(number).name {
        "?" => format!("number {number}"),
        name => format!("`{name}`"),
    };
    let process = &mut sandbox.processes[sandbox.scheduler[thread].process];
    if process.unsupported_call.is_none() {
        let what =
            format!("`{}` made the unsupported syscall {name}: {limitation}", process.program);
        let message = serde_json::json!({ "squall_unsupported_call": what });
        sandbox.host.out.message(process.command_id, &message.to_string());
        process.unsupported_call = Some(what);
    }
}
