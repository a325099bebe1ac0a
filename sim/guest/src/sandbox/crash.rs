//! Reports the crashes of processes other than the main process, whose exit status is the
//! container's.

use super::{ProcessId, Sandbox, ThreadId};
use crate::tracee;

const CRASH_SIGNALS: [(i32, &str); 5] = [
    (libc::SIGSEGV, "SIGSEGV"),
    (libc::SIGABRT, "SIGABRT"),
    (libc::SIGBUS, "SIGBUS"),
    (libc::SIGILL, "SIGILL"),
    (libc::SIGFPE, "SIGFPE"),
];

impl Sandbox {
    /// Records whether another process sent the signal that is about to be delivered to a thread.
    pub(super) fn record_signal_sender(&mut self, thread: ThreadId, signal: i32) {
        if crash_signal_name(signal).is_none() {
            return;
        }
        let sender = tracee::signal_sender(self.threads[thread].tid);
        let process = &mut self.processes[self.threads[thread].process];
        // A handler may raise the signal again, which does not change its origin.
        if sender != Some(process.inner_pid) {
            process.external_signal = sender.map(|_| signal);
        }
    }

    /// Reports that `signal` has terminated a process, if that is a crash.
    pub(super) fn report_crash(&self, process: ProcessId, signal: i32) {
        let own = &self.processes[process];
        if let Some(name) = crash_signal_name(signal)
            && own.external_signal != Some(signal)
        {
            let crash =
                serde_json::json!({"squall_crash": {"program": own.program, "signal": name}});
            self.host.out.message(own.command_id, &crash.to_string());
        }
    }
}

fn crash_signal_name(signal: i32) -> Option<&'static str> {
    CRASH_SIGNALS.iter().find(|(number, _)| *number == signal).map(|(_, name)| *name)
}
