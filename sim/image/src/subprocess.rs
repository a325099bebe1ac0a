//! Runs local subprocesses with a timeout.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::fs::FileExt;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use crate::ImageError;

/// Maximum captured output per stream. The rest is ignored.
const TEXT_MAX_BYTES: u64 = 16 << 20;

pub(crate) struct CommandOutput {
    pub(crate) status: ExitStatus,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Runs a command to completion. Its stdout goes to `output` if given, and is returned otherwise.
pub(crate) fn run(
    command: &mut Command,
    output: Option<&File>,
    deadline: Duration,
) -> Result<CommandOutput, ImageError> {
    run_with_input(command, "", output, deadline)
}

/// Like [`run`], with `input` as the command's stdin.
pub(crate) fn run_with_input(
    command: &mut Command,
    input: &str,
    output: Option<&File>,
    deadline: Duration,
) -> Result<CommandOutput, ImageError> {
    let shown = command_line(command);
    let failed = |reason: String| ImageError::Program { command: shown.clone(), reason };
    let mut run = || {
        // Use memfds instead of pipes: they need no concurrent reader, and leftover child processes
        // cannot block us.
        let (printed, errors) = (text_file()?, text_file()?);
        let stdin = text_file()?;
        stdin.write_all_at(input.as_bytes(), 0)?;
        command.stdin(stdin).stderr(errors.try_clone()?);
        command.stdout(output.unwrap_or(&printed).try_clone()?);
        let Some(status) = wait(command, deadline)? else {
            return Ok(None);
        };
        io::Result::Ok(Some(CommandOutput {
            status,
            stdout: text(printed)?,
            stderr: text(errors)?,
        }))
    };
    match run() {
        Ok(Some(ended)) => Ok(ended),
        Ok(None) => Err(failed(format!("timed out after {} s", deadline.as_secs()))),
        Err(error) => Err(failed(error.to_string())),
    }
}

impl CommandOutput {
    /// Returns an error unless the command exited successfully.
    pub(crate) fn check(self, command: &Command) -> Result<Self, ImageError> {
        if self.status.success() {
            return Ok(self);
        }
        // A build prints the cause of its failure last.
        let lines: Vec<&str> = self.stderr.trim().lines().collect();
        let reason = match &lines[lines.len().saturating_sub(20)..] {
            [] => self.status.to_string(),
            last => last.join("\n"),
        };
        Err(ImageError::Program { command: command_line(command), reason })
    }
}

/// Spawns the command and returns its exit status, or `None` if it timed out and was killed.
fn wait(command: &mut Command, deadline: Duration) -> io::Result<Option<ExitStatus>> {
    let end = Instant::now() + deadline;
    crate::sys::terminate_with_parent(command);
    let mut child = command.spawn()?;
    let process = pidfd_open(Pid::from_child(&child), PidfdFlags::empty())?;
    loop {
        let left = end.saturating_duration_since(Instant::now());
        let left = Timespec { tv_sec: left.as_secs() as i64, tv_nsec: left.subsec_nanos().into() };
        match poll(&mut [PollFd::new(&process, PollFlags::IN)], Some(&left)) {
            Ok(0) => {
                child.kill()?;
                child.wait()?;
                return Ok(None);
            }
            Err(rustix::io::Errno::INTR) => {}
            ended => return ended.map_err(io::Error::from).and_then(|_| child.wait()).map(Some),
        }
    }
}

fn command_line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

fn text_file() -> io::Result<File> {
    Ok(memfd_create("printed", MemfdFlags::CLOEXEC)?.into())
}

fn text(mut file: File) -> io::Result<String> {
    let mut text = Vec::new();
    file.rewind()?;
    file.take(TEXT_MAX_BYTES).read_to_end(&mut text)?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, deadline: Duration) -> Result<CommandOutput, ImageError> {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        run(&mut command, None, deadline)?.check(&command)
    }

    #[test]
    fn failed_command_reports_stderr_or_exit_status() {
        let long = Duration::from_secs(60);
        assert_eq!(shell("echo yes; echo no >&2", long).ok().unwrap().stdout, "yes\n");
        let error = |script| shell(script, long).err().unwrap().to_string();
        assert_eq!(error("echo no >&2; exit 3"), "`sh -c echo no >&2; exit 3` failed: no");
        assert_eq!(error("exit 3"), "`sh -c exit 3` failed: exit status: 3");
    }

    #[test]
    fn command_is_killed_on_timeout() {
        let error = shell("echo $$; exec sleep 1000", Duration::from_millis(1)).err().unwrap();
        assert!(error.to_string().ends_with("timed out after 0 s"), "{error}");
    }
}
