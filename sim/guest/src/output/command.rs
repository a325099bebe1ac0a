//! Commands in a sandbox: `exec` steps, workloads, health checks, probes and hooks. Unlike a shell
//! session, they stream their output and have no console.

use std::task::Context;

use tokio::sync::oneshot;

use super::Outputs;
use super::pipe::GuestOutput;
use crate::processes::{ProcessId, Processes};
use crate::spawn::SpawnError;

/// A command that is running, or whose descendants still have its output pipes open.
pub(super) struct RunningCommand {
    pub(super) id: u32,
    process: ProcessId,
    pub(super) outputs: [GuestOutput; 2],
    is_open: bool,
    /// `None` once the exit status has been sent.
    exit_sender: Option<oneshot::Sender<Result<i32, SpawnError>>>,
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

    /// Forwards the output of commands, and reports the status of those that have exited.
    pub(crate) fn forward_command_output(
        &mut self,
        processes: &Processes,
        is_container_exited: bool,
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
                let _ = sender.send(Ok(status)); // the caller may be gone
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
        outputs: [GuestOutput; 2],
        sender: oneshot::Sender<Result<i32, SpawnError>>,
    ) {
        self.commands.push(RunningCommand {
            id,
            process,
            outputs,
            is_open: true,
            exit_sender: Some(sender),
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
