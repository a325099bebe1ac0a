//! Runs the commands of checks in one environment, with a timeout and a log.

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, io};

use super::journal::Outcome;
use crate::workspace::Workspace;

/// Time between SIGTERM and SIGKILL, in which scripts stop their servers and containers.
const GRACE_PERIOD: Duration = Duration::from_secs(60);

pub(super) struct Shell<'a> {
    workspace: &'a Workspace,
    /// Holds logs, journals and the programs from conda-forge.
    pub(super) directory: PathBuf,
    path: OsString,
    is_verbose: bool,
}

impl<'a> Shell<'a> {
    pub(super) fn new(workspace: &'a Workspace, is_verbose: bool) -> io::Result<Self> {
        let directory = workspace.target.join("checks");
        fs::create_dir_all(&directory)?;
        let mut path = directory.join("conda/bin:").into_os_string();
        path.push(directory.join("conda/lib/dotnet:"));
        path.push(env::var_os("PATH").unwrap_or_default());
        path.push(":/usr/sbin");
        Ok(Self { workspace, directory, path, is_verbose })
    }

    /// Returns a command that runs a Bash script in the workspace root, and is terminated after
    /// `timeout` or when this process exits.
    ///
    /// `timeout(1)` starts a process group and forwards SIGTERM to it. Ctrl-C does not reach that
    /// group, hence the parent-death signal. `env` resets signals that `nohup` and `&` ignore.
    pub(super) fn command(&self, script: &str, timeout: Duration) -> Command {
        let mut command = self.workspace.command("setpriv");
        command.args(["--pdeathsig=TERM", "env", "--default-signal", "timeout"]);
        command.arg(format!("--kill-after={}", GRACE_PERIOD.as_secs()));
        command.arg(timeout.as_secs_f64().to_string());
        command.args(["bash", "-euo", "pipefail", "-c", script]).stdin(Stdio::null());
        // Simulations run the installed programs, whichever images this machine has.
        command.env("SQUALL_ENGINES", "").env("SQUALL_PULL", "never");
        // A test fails instead of being skipped if a program or a permission is missing.
        command.env("SQUALL_TEST_NO_SKIPS", "1");
        command.current_dir(&self.workspace.root).env("PATH", &self.path).env("CI", "true");
        command
    }

    /// Runs a script and writes its output to `log`. Kills what remains of its process group.
    pub(super) fn run(&self, script: &str, timeout: Duration, log: &Path) -> io::Result<Outcome> {
        // The output is not piped, because a daemon that inherits a pipe would keep it open.
        let file = File::create(log)?;
        let start = Instant::now();
        let mut child =
            self.command(script, timeout).stdout(file.try_clone()?).stderr(file).spawn()?;
        if self.is_verbose {
            let pid = format!("--pid={}", child.id());
            let mut tail =
                Command::new("tail").args(["--lines=+1", "-f", &pid]).arg(log).spawn()?;
            child.wait()?;
            tail.wait()?;
        }
        let group = child.id();
        let outcome = if child.wait()?.success() {
            Outcome::Passed
        } else if start.elapsed() >= timeout {
            let wait = format!("while kill -0 -- -{group} 2>/dev/null; do sleep 0.1; done");
            self.command(&wait, GRACE_PERIOD.min(timeout)).status()?;
            Outcome::TimedOut
        } else {
            Outcome::Failed
        };
        self.command(&format!("kill -KILL -- -{group} 2>/dev/null"), GRACE_PERIOD).status()?;
        Ok(outcome)
    }
}
