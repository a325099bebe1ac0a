//! Reports the crashes of processes other than the main process, whose exit status is the
//! container's.

use super::{ProcessId, Sandbox, ThreadId};
use crate::tracee;

const CRASH_SIGNALS: [(i32, &str); 6] = [
    (libc::SIGSEGV, "SIGSEGV"),
    (libc::SIGABRT, "SIGABRT"),
    (libc::SIGBUS, "SIGBUS"),
    (libc::SIGILL, "SIGILL"),
    (libc::SIGFPE, "SIGFPE"),
    (libc::SIGTRAP, "SIGTRAP"),
];

impl Sandbox {
    /// Records whether another process sent a SIGABRT that is about to be delivered to a thread.
    /// Supervisors such as Gunicorn terminate an unresponsive worker in this way.
    pub(super) fn record_signal_sender(&mut self, thread: ThreadId, signal: i32) {
        if signal != libc::SIGABRT {
            return;
        }
        let sender = tracee::signal_sender(self.threads[thread].tid);
        let process = &mut self.processes[self.threads[thread].process];
        // A handler may raise the signal again, which does not change its origin.
        if sender != Some(process.inner_pid) {
            process.is_aborted_externally = sender.is_some();
        }
    }

    /// Reports that `signal` has terminated a process, if that is a crash.
    pub(super) fn report_crash(&self, process: ProcessId, signal: i32) {
        let own = &self.processes[process];
        if let Some(name) = self.crash_signal_name(process, signal) {
            let crash =
                serde_json::json!({"squall_crash": {"program": own.program, "signal": name}});
            self.host.out.message(own.command_id, &crash.to_string());
        }
    }

    /// Returns the name of `signal`, if the termination of the process by it is a crash.
    pub(super) fn crash_signal_name(
        &self,
        process: ProcessId,
        signal: i32,
    ) -> Option<&'static str> {
        let is_external = signal == libc::SIGABRT && self.processes[process].is_aborted_externally;
        let (_, name) = CRASH_SIGNALS.iter().find(|(number, _)| *number == signal)?;
        (!is_external).then_some(name)
    }
}
