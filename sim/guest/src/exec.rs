//! Runs a command in a guest's sandbox, with its image's files. Used for health checks and probes.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::sync::Arc;

use rustix::fs::{MemfdFlags, memfd_create};
use squall_host::command::CommandOutput;
use squall_host::launch::{ImageFiles, chain};
use squall_host::{Diagnostics, Host, ProcessSpec};
use tokio::sync::oneshot;

use crate::config::Config;
use crate::console::Console;
use crate::filesystem::GuestFiles;
use crate::run::Error;
use crate::sandbox::ExecSession;

/// The exit status that shells use for a command that could not be started.
const STATUS_NOT_FOUND: i32 = 127;
/// Maximum captured output. The rest is discarded.
const OUTPUT_MAX_BYTES: u64 = 1 << 20;

/// An error that prevented a command from running to completion.
#[derive(Debug, thiserror::Error)]
enum ExecError {
    #[error(transparent)]
    Missing(#[from] Diagnostics),
    #[error("cannot capture the command's output")]
    Output(#[from] io::Error),
    #[error(transparent)]
    Start(#[from] Error),
    #[error("the container is not running")]
    NotRunning,
}

/// Runs a command to completion in the sandbox of the guest that `launch` describes. Dropping the
/// future kills the command.
pub async fn exec(
    host: Host,
    launch: ProcessSpec,
    image: Arc<ImageFiles>,
    command: Vec<String>,
) -> CommandOutput {
    let ran = run(host, ProcessSpec { args: command, ..launch }, &image).await;
    ran.unwrap_or_else(|error| CommandOutput {
        stderr: chain(&error),
        ..CommandOutput::status(STATUS_NOT_FOUND)
    })
}

async fn run(
    host: Host,
    launch: ProcessSpec,
    image: &ImageFiles,
) -> Result<CommandOutput, ExecError> {
    let config = Config::from_image(&launch, image)?;
    let store = GuestFiles::from_annex(host.disk.external_store(&|| Arc::new(GuestFiles::new())));
    let door = store.exec_sender.lock().clone().ok_or(ExecError::NotRunning)?;
    let mut printed =
        File::from(memfd_create("printed", MemfdFlags::CLOEXEC).map_err(io::Error::from)?);
    let console = Console::new(File::open("/dev/null")?.into(), printed.try_clone()?.into())?;
    let (left, leaves) = oneshot::channel();
    let visitor = ExecSession { config, files: Vec::new(), console, exit_sender: left };
    door.send(visitor).await.map_err(|_| ExecError::NotRunning)?;
    let status = leaves.await.map_err(|_| ExecError::NotRunning)??;
    let mut text = Vec::new();
    printed.rewind()?;
    printed.take(OUTPUT_MAX_BYTES).read_to_end(&mut text)?;
    Ok(CommandOutput::with_stdout(status, String::from_utf8_lossy(&text).into_owned()))
}
