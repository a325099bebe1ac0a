//! Commands in a sandbox: `exec` steps, workloads, health checks, probes and hooks. Unlike a shell
//! session, they stream their output and have no console.

use std::io;
use std::task::Context;

use tokio::sync::oneshot;

use super::{GuestOutput, ProcessId, Sandbox};
use crate::config::Config;
use crate::handle::{CommandRequest, GuestRequest, has_programs};
use crate::rootfs;
use crate::spawn::{SpawnError, SpawnPlan};

/// A command that is running, or whose descendants still have its output pipes open.
pub(super) struct RunningCommand {
    process: ProcessId,
    outputs: [GuestOutput; 2],
    /// `None` once the exit status has been sent.
    exit_sender: Option<oneshot::Sender<Result<i32, SpawnError>>>,
}

impl Sandbox {
    /// Handles a request. `container` is the configuration of the main process.
    pub(crate) fn handle_request(&mut self, container: &Config, request: GuestRequest) {
        self.clock.sync_with_host(); // the sandbox may have been idle
        match request {
            GuestRequest::Run(command) => self.start_command(container, command),
            GuestRequest::Signal(signal) => self.send_signal(0, signal),
            GuestRequest::FindPrograms(names, sender) => {
                let result = has_programs(self.processes[0].pid, container, &names);
                let _ = sender.send(result); // the caller may be gone
            }
        }
    }

    fn start_command(&mut self, container: &Config, (command, sender): CommandRequest) {
        let program = command.args.first().cloned().unwrap_or_default();
        let sdk_command_id = container.sdk_command_id.and(Some(command.id));
        let config = Config { program, args: command.args, sdk_command_id, ..container.clone() };
        let prepare = || -> io::Result<([GuestOutput; 2], SpawnPlan)> {
            let [stdout, stderr] = command.outputs.map(GuestOutput::for_command);
            let (stdout, stderr) = (stdout?, stderr?);
            Ok(([stdout.0, stderr.0], rootfs::command_plan(&config, [stdout.1, stderr.1])))
        };
        let started = prepare().map_err(SpawnError::Process).and_then(|(outputs, plan)| {
            Ok((outputs, self.spawn_process(plan, config.user, command.id)?))
        });
        match started {
            Ok((outputs, process)) => {
                self.commands.push(RunningCommand { process, outputs, exit_sender: Some(sender) });
            }
            Err(error) => drop(sender.send(Err(error))), // the caller may be gone
        }
    }

    /// Kills cancelled commands and their descendants.
    pub(super) fn kill_cancelled_commands(&mut self, cx: &mut Context<'_>) {
        for index in 0..self.commands.len() {
            let RunningCommand { process, exit_sender, .. } = &mut self.commands[index];
            if exit_sender.take_if(|sender| sender.poll_closed(cx).is_ready()).is_some() {
                let (first, id) = (*process, self.processes[*process].command_id);
                // The main process has id 0 too. Like Docker, kill only a check's first process.
                let end = if id == 0 { first + 1 } else { self.processes.len() };
                for process in first..end {
                    if self.processes[process].command_id == id {
                        self.kill(process);
                    }
                }
            }
        }
    }

    /// Attributes further output of the command that `writer` descends from to that process.
    pub(super) fn set_command_writer(&mut self, writer: ProcessId) {
        for command in &mut self.commands {
            if self.processes[command.process].command_id == self.processes[writer].command_id {
                command.outputs.iter_mut().for_each(|output| output.set_writer(writer));
            }
        }
    }

    /// Forwards the output of commands, and reports the status of those that have exited.
    pub(super) fn forward_command_output(&mut self) {
        self.commands.retain_mut(|command| {
            let is_open = command.outputs.each_mut().map(GuestOutput::forward).contains(&true);
            let process = &self.processes[command.process];
            let sender = command.exit_sender.take_if(|_| process.pidfd.is_none());
            if sender.is_some() || !is_open {
                command.outputs.iter_mut().for_each(GuestOutput::end_line);
            }
            // A command that was killed along with the container has no exit status.
            if let Some(sender) = sender.filter(|_| self.exit.is_none()) {
                let _ = sender.send(Ok(process.status)); // the caller may be gone
            }
            is_open || command.exit_sender.is_some()
        });
    }
}
