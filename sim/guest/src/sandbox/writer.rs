//! Tracks the running process, in order to attribute output and messages to it.
//!
//! Writes are not intercepted. Only one thread runs at a time, so new data is from the process that
//! ran last.

use squall_host::output::ProcessEvent;

use super::{ProcessId, Sandbox};

impl Sandbox {
    /// Records that a thread of `process` is about to run. Message files must have been read.
    pub(super) fn set_writer(&mut self, process: ProcessId) {
        if std::mem::replace(&mut self.writer, process) == process {
            return;
        }
        // The start is reported now, so that it follows the parent's output from before the fork.
        let own = &mut self.processes[process];
        if process != 0 && !std::mem::replace(&mut own.is_start_reported, true) {
            let parent = own.parent.map(|parent| parent as u32);
            self.host.out.report_process(ProcessEvent::Started { id: process as u32, parent });
        }
        self.output.set_writer(process);
        self.set_command_writer(process);
    }
}
