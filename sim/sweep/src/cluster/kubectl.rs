//! Runs `kubectl` in child processes, which the client can poll without threads.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};

use serde_json::Value;

/// Maximum number of lines of an error message. The last ones are retained.
const ERROR_LINES_MAX: usize = 12;

/// Runs `kubectl` with a fixed context, in that context's namespace.
pub(super) struct Kubectl {
    pub(super) context: String,
}

/// A `kubectl` process, which is killed on drop.
pub(super) struct KubectlProcess {
    pub(super) child: Child,
    stderr: File,
}

/// A request to the API server that is in progress.
pub(super) struct ApiCall {
    process: KubectlProcess,
    stdout: File,
}

impl Kubectl {
    pub(super) fn new(context: &str) -> Self {
        Self { context: context.to_owned() }
    }

    pub(super) fn spawn(
        &self,
        args: &[&str],
        stdin: Stdio,
        stdout: Stdio,
    ) -> io::Result<KubectlProcess> {
        let stderr = tempfile::tempfile()?;
        let mut command = Command::new("kubectl");
        command.arg(format!("--context={}", self.context)).args(args);
        // With its own process group, kubectl does not receive the terminal's Ctrl-C.
        command.stdin(stdin).stdout(stdout).stderr(stderr.try_clone()?).process_group(0);
        let child = command.spawn().map_err(|error| {
            io::Error::other(format!(
                "cannot run kubectl, which Squall needs for a cluster: {error}"
            ))
        })?;
        Ok(KubectlProcess { child, stderr })
    }

    /// Starts a request, with `input` on stdin.
    pub(super) fn start(&self, args: &[&str], input: &Value) -> Result<ApiCall, String> {
        let start = || {
            let (mut stdin, stdout) = (tempfile::tempfile()?, tempfile::tempfile()?);
            stdin.write_all(input.to_string().as_bytes())?;
            stdin.rewind()?;
            let args = [args, &["--request-timeout=30s"]].concat();
            let process = self.spawn(&args, stdin.into(), stdout.try_clone()?.into())?;
            io::Result::Ok(ApiCall { process, stdout })
        };
        start().map_err(|error| error.to_string())
    }

    /// Runs a request to completion. Returns its JSON output, or null if it has none.
    pub(super) fn call(&self, args: &[&str], input: &Value) -> Result<Value, String> {
        let mut call = self.start(args, input)?;
        let status = call.process.child.wait();
        call.result(status)
    }
}

impl KubectlProcess {
    /// Discards what has been written to stderr.
    pub(super) fn clear_stderr(&mut self) {
        // If this fails, an error message only has more lines.
        drop(self.stderr.set_len(0).and_then(|()| self.stderr.rewind()));
    }

    /// Returns the end of stderr.
    pub(super) fn error(&mut self) -> String {
        let text = contents(&mut self.stderr);
        // A write during `clear_stderr` can leave a hole.
        let lines = Vec::from_iter(text.trim_start_matches('\0').trim().lines());
        lines[lines.len().saturating_sub(ERROR_LINES_MAX)..].join("\n    ")
    }
}

impl Drop for KubectlProcess {
    fn drop(&mut self) {
        // Both fail only if the process has already been reaped.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl ApiCall {
    /// Returns the result of [`Kubectl::call`] once the request has completed.
    pub(super) fn poll(&mut self) -> Option<Result<Value, String>> {
        let status = self.process.child.try_wait().transpose()?;
        Some(self.result(status))
    }

    fn result(&mut self, status: io::Result<ExitStatus>) -> Result<Value, String> {
        if !status.map_err(|error| format!("kubectl: {error}"))?.success() {
            return Err(self.process.error());
        }
        Ok(serde_json::from_str(&contents(&mut self.stdout)).unwrap_or_default())
    }
}

fn contents(file: &mut File) -> String {
    let mut bytes = Vec::new();
    match file.rewind().and_then(|()| file.read_to_end(&mut bytes)) {
        Ok(_) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) => format!("cannot read the output of kubectl: {error}"),
    }
}
