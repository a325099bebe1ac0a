//! The options of a run, and the errors that prevent it from producing a result.

use std::path::PathBuf;
use std::time::Duration;

use crate::call_inventory::CallSink;
use crate::event_counts::EventCountsSink;
use crate::syscall_inventory::SyscallSink;

/// Options for a run that are not part of the scenario.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    /// The seed for all randomness in the run.
    pub seed: u64,
    /// The file to which the event trace is written, one line per event.
    pub trace: Option<PathBuf>,
    /// Whether the record includes the headers and bodies of requests. This does not affect the run.
    pub records_exchanges: bool,
    /// Whether a run that ends before its last experiment can pass, because the caller runs the others.
    pub may_skip_experiments: bool,
    /// Whether a simulated run without clients or operations records the HTTP requests of its
    /// workloads instead. They are added after the checks, which must not be evaluated again.
    pub records_guest_requests: bool,
    /// Receives the event counts of a simulated run. Counting stops guests at every syscall, which
    /// takes more CPU time but does not change their behaviour.
    pub event_counts: Option<EventCountsSink>,
    /// Receives the calls between the containers of a simulated run. This does not affect the run.
    pub calls: Option<CallSink>,
    /// Receives the syncs, renames and removals of guests, at the same cost as `event_counts`.
    pub syscalls: Option<SyscallSink>,
}

#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The simulator itself failed, so the run has no result. Exit status 255.
    #[error("simulator error: {host} at {:.6} s: {what}", at.as_secs_f64())]
    Simulator {
        host: String,
        /// Virtual time since the start of the run.
        at: Duration,
        what: String,
    },
    /// The trace file cannot be created. This is a usage error.
    #[error("{}: cannot write the trace", path.display())]
    Trace { path: PathBuf, source: std::io::Error },
}
