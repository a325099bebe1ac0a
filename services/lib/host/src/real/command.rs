//! Runs commands as real child processes.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use futures::future::BoxFuture;

use crate::command::{CommandDriver, CommandLine, CommandOutput};

pub(super) struct RealCommands;

impl CommandDriver for RealCommands {
    fn run(&self, command: CommandLine) -> BoxFuture<'static, io::Result<CommandOutput>> {
        Box::pin(async move {
            let (name, args) = command.args.split_first().ok_or(io::ErrorKind::InvalidInput)?;
            let done = tokio::process::Command::new(name)
                .args(args)
                .envs(&command.env)
                .stdin(Stdio::null())
                .kill_on_drop(true)
                .output()
                .await?;
            let status = done.status;
            Ok(CommandOutput {
                status: status.code().unwrap_or_else(|| -status.signal().unwrap_or(1)),
                stdout: String::from_utf8_lossy(&done.stdout).into_owned(),
                stderr: String::from_utf8_lossy(&done.stderr).into_owned(),
            })
        })
    }
}
