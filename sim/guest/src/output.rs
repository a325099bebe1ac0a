//! The output of a sandbox: its log, the input and output of its commands, and its SDK messages.
//!
//! Only one thread runs at a time, so new data is attributed to the process that ran last.

mod command;
pub(crate) mod input;
mod log;
mod messages;
pub(crate) mod pipe;

use std::collections::BTreeSet;
use std::fs::File;

use squall_antithesis::MessageWatcher;
use squall_host::output::{ProcessEvent, StandardOutput};

use crate::processes::{ProcessId, Processes};
use command::RunningCommand;
use log::ContainerLog;
use pipe::GuestOutput;

pub(crate) struct Outputs {
    out: StandardOutput,
    log: ContainerLog,
    commands: Vec<RunningCommand>,
    messages: Option<MessageWatcher>,
    /// The process that is running, or that ran last.
    writer: ProcessId,
    /// The processes whose start has been reported.
    started: BTreeSet<ProcessId>,
}

impl Outputs {
    pub(crate) fn new(
        pipes: [File; 2],
        out: StandardOutput,
        messages: Option<MessageWatcher>,
    ) -> Self {
        Self {
            log: ContainerLog::new(pipes, &out),
            out,
            commands: Vec::new(),
            messages,
            writer: 0,
            started: BTreeSet::new(),
        }
    }

    /// Returns the stdout and stderr of the container.
    pub(crate) fn log(&mut self) -> &mut ContainerLog {
        &mut self.log
    }

    /// Returns the pipes whose lines are logged for a process: the container's, and for a workload
    /// or an `exec` step also its stdout and stderr.
    pub(crate) fn logged_pipes(
        &mut self,
        command_id: u32,
    ) -> impl Iterator<Item = &mut GuestOutput> {
        let commands = self.commands.iter_mut();
        let matching = commands.filter(move |command| command_id != 0 && command.id == command_id);
        self.log.pipes.iter_mut().chain(matching.flat_map(|command| &mut command.outputs).take(2))
    }

    /// Sets whether the lines of commands are retained for [`Self::take_captured`].
    pub(crate) fn capture_commands(&mut self, is_capturing: bool) {
        for pipe in self.commands.iter_mut().flat_map(|command| &mut command.outputs) {
            pipe.captured = is_capturing.then(|| pipe.captured.take().unwrap_or_default());
        }
    }

    /// Forwards those [`Self::logged_pipes`] that retain their lines, and returns the lines.
    pub(crate) fn take_captured(&mut self, command_id: u32) -> Vec<String> {
        let mut lines = Vec::new();
        for pipe in self.logged_pipes(command_id).filter(|pipe| pipe.captured.is_some()) {
            pipe.forward();
            lines.extend(pipe.captured.replace(Vec::new()).unwrap_or_default());
        }
        lines
    }

    /// Records that a thread of `process` is about to run. Message files must have been read.
    pub(crate) fn set_writer(&mut self, processes: &Processes, process: ProcessId) {
        if std::mem::replace(&mut self.writer, process) == process {
            return;
        }
        // The start is reported now, so that it follows the parent's output from before the fork.
        if process != 0 && self.started.insert(process) {
            let parent = processes[process].parent.map(|parent| parent as u32);
            self.out.report_process(ProcessEvent::Started { id: process as u32, parent });
        }
        self.log.pipes.iter_mut().for_each(|pipe| pipe.set_writer(process));
        self.set_command_writer(processes, process);
    }
}
