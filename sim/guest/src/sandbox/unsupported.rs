//! Reports the use of unsupported syscalls.
//!
//! Many programs fall back to another syscall, so the call alone only adds a note to the run. The
//! run is inconclusive if the process then fails.

use super::{Sandbox, ThreadId};
use crate::syscalls;
use crate::tracee::{self, Registers};

impl Sandbox {
    /// Fails the syscall at whose entry the thread is stopped with ENOSYS, and reports it.
    pub(super) fn reject_syscall(&mut self, thread: ThreadId, entry: &Registers, limitation: &str) {
        let result = -i64::from(libc::ENOSYS);
        tracee::set_registers(
            self.threads[thread].tid,
            &entry.without_syscall().with_result(result),
        );
        let number = entry.syscall().number;
        let name = match syscalls::row(number).name {
            "?" => format!("number {number}"),
            name => format!("`{name}`"),
        };
        let process = &mut self.processes[self.threads[thread].process];
        if process.unsupported_call.is_none() {
            let what =
                format!("`{}` made the unsupported syscall {name}: {limitation}", process.program);
            let message = serde_json::json!({ "squall_unsupported_call": what });
            self.host.out.message(process.command_id, &message.to_string());
            process.unsupported_call = Some(what);
        }
    }

    /// Makes the run inconclusive if the thread's process, which is about to crash or to exit
    /// unsuccessfully, has made an unsupported syscall.
    pub(super) fn report_failure_after_unsupported_call(&self, thread: ThreadId) {
        if let Some(what) = &self.process(thread).unsupported_call {
            self.host.out.report_unsupported(&format!("a process failed after {what}"));
        }
    }
}
