//! A process's standard output, as shown by `docker logs`.

use std::fmt;
use std::sync::Arc;

/// The command id of a container's main process and of files that all its processes share.
pub const MAIN_PROCESS: u32 = 0;

/// The start or exit of a process in a container. Ids are unique until the container restarts. The
/// main process has id 0, and its exit ends all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// A process was created.
    Started {
        /// The new process.
        id: u32,
        /// `None` for the main process and for the first process of a command.
        parent: Option<u32>,
    },
    /// A process exited or was killed.
    Exited {
        /// The process.
        id: u32,
        /// Whether it exited with status 0.
        is_success: bool,
    },
}

/// The backend of a [`StandardOutput`].
pub trait OutputDriver: Send + Sync + 'static {
    /// Writes one line. `line` has no trailing newline.
    fn line(&self, line: &str);
    /// See [`StandardOutput::command_line`].
    fn command_line(&self, _command_id: u32, line: &str) {
        self.line(line);
    }
    /// See [`StandardOutput::preemption_line`].
    fn preemption_line(&self, line: &str) {
        self.line(line);
    }
    /// See [`StandardOutput::message`].
    fn message(&self, _command_id: u32, _json: &str) {}
    /// See [`StandardOutput::set_writer`].
    fn set_writer(&self, _process_id: u32) {}
    /// See [`StandardOutput::report_process`].
    fn report_process(&self, _event: ProcessEvent) {}
    /// See [`StandardOutput::trace`].
    fn trace(&self, _what: &dyn fmt::Display) {}
    /// See [`StandardOutput::report_note`].
    fn report_note(&self, what: &str) {
        self.line(what);
    }
}

/// A handle to a process's standard output.
#[derive(Clone)]
pub struct StandardOutput(Arc<dyn OutputDriver>);

impl StandardOutput {
    /// Creates an output backed by `driver`.
    pub fn new(driver: impl OutputDriver) -> Self {
        Self(Arc::new(driver))
    }

    /// Writes one line. `line` must have no trailing newline. If the output is closed, the line is
    /// dropped.
    pub fn line(&self, line: &str) {
        self.0.line(line);
    }

    /// Writes one line of output from a command that runs alongside the main process.
    pub fn command_line(&self, command_id: u32, line: &str) {
        self.0.command_line(command_id, line);
    }

    /// Logs that the simulator has preempted a thread. The line is not output of the process.
    pub fn preemption_line(&self, line: &str) {
        self.0.preemption_line(line);
    }

    /// Sends one JSON object to the test runner: an Antithesis SDK message, or an operation of a
    /// history. Messages bypass the log and its limits.
    pub fn message(&self, command_id: u32, json: &str) {
        self.0.message(command_id, json);
    }

    /// Attributes the line or message that immediately follows to a process of the container. The
    /// default is the main process.
    pub fn set_writer(&self, process_id: u32) {
        self.0.set_writer(process_id);
    }

    /// Reports the start or exit of a process other than the main process.
    pub fn report_process(&self, event: ProcessEvent) {
        self.0.report_process(event);
    }

    /// Adds a note to the run's report, for example about a request that the emulator does not
    /// support. On a real host, prints it as a line.
    pub fn report_note(&self, what: &str) {
        self.0.report_note(what);
    }

    /// Reports that the program was asked for behaviour that it does not emulate, and that the real
    /// program would have responded differently. This makes the run inconclusive.
    pub fn report_unsupported(&self, what: &str) {
        self.message(MAIN_PROCESS, &serde_json::json!({ "squall_unsupported": what }).to_string());
    }

    /// Reports that the process used a source of nondeterminism, so the run may not replay.
    pub fn report_nondeterminism(&self, what: &str) {
        let json = serde_json::json!({ "squall_nondeterminism": what });
        self.message(MAIN_PROCESS, &json.to_string());
    }

    /// Records an entry in the trace that is used to find where two runs diverge. Does nothing on a
    /// real host.
    pub fn trace(&self, what: &dyn fmt::Display) {
        self.0.trace(what);
    }
}
