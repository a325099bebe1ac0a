//! Runs commands in containers, like `docker exec`.

use bollard::Docker;
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::exec::{CreateExecOptions, StartExecResults};
use bollard::models::ExecInspectResponse;
use futures::StreamExt;
use squall_host::command::CommandOutput;
use squall_host::launch::BoxError;
use tokio::time::sleep;

use crate::platform::POLL_INTERVAL;

/// Runs a command to completion and returns all of its output.
pub(crate) async fn run(
    docker: &Docker,
    container: &str,
    options: CreateExecOptions<String>,
) -> Result<CommandOutput, BoxError> {
    let options =
        CreateExecOptions { attach_stdout: Some(true), attach_stderr: Some(true), ..options };
    let id = docker.create_exec(container, options).await?.id;
    let mut result = CommandOutput::default();
    if let StartExecResults::Attached { mut output, .. } = docker.start_exec(&id, None).await? {
        while let Some(chunk) = output.next().await {
            let chunk = chunk?;
            match chunk {
                LogOutput::StdErr { .. } => result.stderr += &chunk.to_string(),
                _ => result.stdout += &chunk.to_string(),
            }
        }
    }
    let status = wait(docker, &id).await?.exit_code;
    result.status = status.ok_or("Docker has no exit status for a command")?.try_into()?;
    Ok(result)
}

/// Waits until a command has exited. Its output can end before the daemon has the exit status.
pub(crate) async fn wait(docker: &Docker, id: &str) -> Result<ExecInspectResponse, Error> {
    loop {
        let exec = docker.inspect_exec(id).await?;
        if exec.running != Some(true) {
            return Ok(exec);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Runs a script with the container's `sh`. Returns its stdout, or a user-facing error message.
pub(crate) async fn shell(
    docker: &Docker,
    container: &str,
    script: String,
) -> Result<String, String> {
    let command = vec!["sh".to_owned(), "-c".to_owned(), script];
    let options = CreateExecOptions { cmd: Some(command), ..CreateExecOptions::default() };
    let result = run(docker, container, options).await.map_err(|error| error.to_string())?;
    // If the daemon cannot start the program, its error also arrives as output.
    if result.status == 0 {
        Ok(result.stdout)
    } else {
        Err((result.stdout + &result.stderr).trim().to_owned())
    }
}
