//! Determines the causes of crashes, and reports those of processes other than the main process,
//! whose exit status is the container's.

use serde_json::json;
use squall_fault::ProcessSignal;

use super::{GuestProcess, ProcessId, Processes};
use crate::tracee;

impl GuestProcess {
    /// Records whether another process sent a SIGABRT that is about to be delivered to the thread
    /// `tid`. Supervisors such as Gunicorn terminate an unresponsive worker in this way.
    pub(crate) fn record_signal_sender(&mut self, tid: i32, signal: i32) {
        if signal != libc::SIGABRT {
            return;
        }
        let sender = tracee::signal_sender(tid);
        // A handler may raise the signal again, which does not change its origin.
        if sender != Some(self.inner_pid) {
            self.is_aborted_externally = sender.is_some();
        } else if self.inner_pid == 1 && self.actions[signal as usize].0 == libc::SIG_DFL as u64 {
            self.has_discarded_abort = true;
        }
    }

    pub(crate) fn has_discarded_abort(&self) -> bool {
        self.has_discarded_abort
    }

    /// Returns the name of `signal` if a termination by it is a crash.
    pub(crate) fn crash_signal(&self, signal: i32) -> Option<&'static str> {
        let is_external = signal == libc::SIGABRT && self.is_aborted_externally;
        ProcessSignal::crash_name(signal).filter(|_| !is_external)
    }
}

impl Processes {
    /// Returns the message that reports a termination by `signal`, if that is a crash.
    pub(crate) fn crash_message(&self, process: ProcessId, signal: i32) -> Option<String> {
        let info = &self[process];
        let crash = json!({"program": info.program, "signal": info.crash_signal(signal)?});
        Some(json!({"squall_crash": crash}).to_string())
    }
}
