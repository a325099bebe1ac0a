//! Runs the commands that a simulated process spawns on its own host.

use std::collections::BTreeMap;
use std::io;

use futures::future::BoxFuture;
use squall_host::Host;
use squall_host::command::{CommandDriver, CommandLine, CommandOutput};

use crate::ContainerExec;

/// A shell's exit status for "command not found".
pub(super) const STATUS_NOT_FOUND: i32 = 127;

/// Runs commands like `docker exec`, with the calling process's environment.
pub(super) struct ContainerCommands {
    pub(super) host: Host,
    pub(super) env: BTreeMap<String, String>,
    pub(super) exec: ContainerExec,
}

impl CommandDriver for ContainerCommands {
    fn run(&self, command: CommandLine) -> BoxFuture<'static, io::Result<CommandOutput>> {
        let mut env = self.env.clone();
        env.extend(command.env);
        let (host, exec) = (self.host.clone(), self.exec);
        Box::pin(async move {
            let output = exec(&host, &env, &command.args).await;
            match output.status {
                STATUS_NOT_FOUND => Err(io::ErrorKind::NotFound.into()),
                _ => Ok(output),
            }
        })
    }
}
