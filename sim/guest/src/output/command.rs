//! Commands in a sandbox: `exec` steps, workloads, health checks, probes and hooks. Unlike a shell
//! session, they stream their output and have no console.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::task::Context;

use squall_host::command::WrittenFile;

use super::Outputs;
use super::input::GuestInput;
use super::pipe::GuestOutput;
use crate::handle::{ExitSender, GuestCommandExit};
use crate::processes::{ProcessId, Processes};

/// A command that is running, or whose descendants still have its output pipes open.
pub(super) struct RunningCommand {
    pub(super) id: u32,
    process: ProcessId,
    input: Option<GuestInput>,
    pub(super) outputs: [GuestOutput; 2],
    is_open: bool,
    /// `None` once the exit status has been sent.
    exit_sender: Option<ExitSender>,
    /// See [`GuestCommandExit::xml_files`].
    xml_paths: BTreeSet<PathBuf>,
}

impl Outputs {
    /// Attributes further output of the command that `writer` descends from to that process.
    pub(super) fn set_command_writer(&mut self, processes: &Processes, writer: ProcessId) {
        for command in &mut self.commands {
            if command.id == processes[writer].command_id {
                command.outputs.iter_mut().for_each(|output| output.set_writer(writer));
            }
        }
    }

    /// Records that a process of the command `command_id` has replaced the contents of a file.
    pub(crate) fn on_file_replaced(&mut self, command_id: u32, path: &Path) {
        if path.extension().is_some_and(|extension| extension == "xml") {
            for command in &mut self.commands {
                // The main process, health checks, probes and hooks have id 0.
                if command.id == command_id && command_id != 0 {
                    command.xml_paths.insert(path.to_owned());
                } else {
                    command.xml_paths.remove(path);
                }
            }
        }
    }

    pub(crate) fn forward_command_input(&mut self, cx: &mut Context<'_>) {
        self.commands.iter_mut().flat_map(|it| &mut it.input).for_each(|input| input.forward(cx));
    }

    /// Forwards the output of commands, and reports the results of those that have exited.
    pub(crate) fn forward_command_output(
        &mut self,
        processes: &Processes,
        is_container_exited: bool,
        mut read_files: impl FnMut(BTreeSet<PathBuf>) -> Vec<WrittenFile>,
    ) {
        for command in &mut self.commands {
            command.is_open = command.outputs.each_mut().map(GuestOutput::forward).contains(&true);
            let status = processes[command.process].exit_status();
            let sender = command.exit_sender.take_if(|_| status.is_some());
            if sender.is_some() || !command.is_open {
                command.outputs.iter_mut().for_each(GuestOutput::end_line);
            }
            // A command that was killed along with the container has no exit status.
            if let Some((sender, status)) = sender.zip(status).filter(|_| !is_container_exited) {
                let xml_files = read_files(std::mem::take(&mut command.xml_paths));
                let _ = sender.send(Ok(GuestCommandExit { status, xml_files })); // the caller may be gone
            }
        }
    }

    pub(crate) fn remove_finished_commands(&mut self) {
        self.commands.retain(|command| command.is_open || command.exit_sender.is_some());
    }

    pub(crate) fn add_command(
        &mut self,
        id: u32,
        process: ProcessId,
        input: Option<GuestInput>,
        outputs: [GuestOutput; 2],
        sender: ExitSender,
    ) {
        self.commands.push(RunningCommand {
            id,
            process,
            input,
            outputs,
            is_open: true,
            exit_sender: Some(sender),
            xml_paths: BTreeSet::new(),
        });
    }

    pub(crate) fn has_commands(&self) -> bool {
        !self.commands.is_empty()
    }

    /// Returns the processes of newly cancelled commands, and their descendants.
    pub(crate) fn cancelled_commands(
        &mut self,
        processes: &Processes,
        cx: &mut Context<'_>,
    ) -> Vec<ProcessId> {
        let mut cancelled = Vec::new();
        for RunningCommand { id, process, exit_sender, .. } in &mut self.commands {
            if exit_sender.take_if(|sender| sender.poll_closed(cx).is_ready()).is_some() {
                // The main process has id 0 too. Like Docker, kill only a check's first process.
                let end = if *id == 0 { *process + 1 } else { processes.ids().end };
                cancelled.extend((*process..end).filter(|it| processes[*it].command_id == *id));
            }
        }
        cancelled
    }
}
