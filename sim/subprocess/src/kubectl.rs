//! Runs `kubectl`, through which all cluster access goes. Errors are messages for the user.

use std::ffi::OsStr;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout};
use tokio::time::{sleep, timeout};

use crate::{Subprocess, SubprocessError, SubprocessOutput, sys};

/// Timeout for a command. A dead API server never responds, and deleting a namespace takes up to a
/// minute.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(180);

/// Runs `kubectl` with a fixed context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kubectl {
    pub context: String,
}

impl Kubectl {
    pub fn new(context: &str) -> Self {
        Self { context: context.to_owned() }
    }

    /// Returns the name of the current context, if there is one.
    pub fn current_context() -> Result<Option<String>, String> {
        let mut command = crate::command(&["kubectl", "config", "current-context"]);
        let output = Subprocess::spawn(&mut command, "").map_err(cannot_run)?.wait(None)?;
        Ok(output.into_text().ok().map(|name| name.trim().to_owned()).filter(|it| !it.is_empty()))
    }

    /// Spawns `kubectl` with `input` on stdin, and captures its output.
    pub fn spawn(
        &self,
        args: impl IntoIterator<Item = impl AsRef<OsStr>>,
        input: &str,
    ) -> Result<Subprocess, String> {
        Subprocess::spawn(&mut self.command(args), input).map_err(cannot_run)
    }

    /// Spawns `kubectl` with these streams.
    pub fn spawn_with(&self, args: &[&str], stdin: Stdio, stdout: Stdio) -> io::Result<Subprocess> {
        let process = Subprocess::spawn_with(&mut self.command(args), stdin, stdout);
        process.map_err(|error| io::Error::other(cannot_run(error)))
    }

    /// Starts a request to the API server, with `input` on stdin. It needs no async runtime.
    pub fn start_call(&self, args: &[&str], input: &Value) -> Result<ApiCall, String> {
        self.spawn([args, &["--request-timeout=30s"]].concat(), &input.to_string()).map(ApiCall)
    }

    /// Blocks until a request has completed. Returns its JSON output, or null if it has none.
    pub fn call(&self, args: &[&str], input: &Value) -> Result<Value, String> {
        json(self.start_call(args, input)?.0.wait(None)?)
    }

    /// Runs a command to completion, and returns its stdout.
    pub async fn run(&self, command: &str) -> Result<String, String> {
        self.run_with_input(command, "").await
    }

    /// Like [`run`](Self::run), with `input` on stdin.
    pub async fn run_with_input(&self, command: &str, input: &str) -> Result<String, String> {
        let process = self.spawn(command.split_whitespace(), input)?;
        let output = timeout(COMMAND_TIMEOUT, process.wait_async()).await.map_err(|_| {
            let context = &self.context;
            format!("`kubectl {command}` timed out after {COMMAND_TIMEOUT:?}: is the cluster `{context}` reachable?")
        })??;
        output.into_text().map_err(|error| error.reason)
    }

    /// Runs `kubectl get` and returns the objects as JSON.
    pub async fn get(&self, what: &str) -> Result<Vec<Value>, String> {
        let text = self.run(&format!("get --output=json {what}")).await?;
        let mut found: Value =
            serde_json::from_str(&text).map_err(|error| format!("kubectl get {what}: {error}"))?;
        Ok(found["items"].as_array_mut().map(std::mem::take).unwrap_or_default())
    }

    /// Returns a command without stdin, whose output can be read while it runs. Like a
    /// [`Subprocess`], it is killed on drop and terminates with the spawning thread.
    pub fn streaming_command(
        &self,
        args: impl IntoIterator<Item = impl AsRef<OsStr>>,
    ) -> tokio::process::Command {
        let mut command = self.command(args);
        sys::terminate_with_parent(&mut command);
        let mut command = tokio::process::Command::from(command);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        command
    }

    /// Starts a command that runs until it is killed.
    pub fn start(&self, command: &str) -> io::Result<RunningKubectl> {
        let mut command = self.streaming_command(command.split_whitespace());
        let mut child = command.stderr(Stdio::null()).spawn()?;
        let stdout = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(RunningKubectl { _child: child, lines: BufReader::new(stdout).lines() })
    }

    /// Calls `on_event` for each existing object and for every later change, with `true` for a
    /// deletion. Never returns.
    pub async fn watch(&self, what: &str, mut on_event: impl FnMut(&Value, bool)) {
        let command = format!("get --watch --output-watch-events --output=json {what}");
        loop {
            if let Ok(mut running) = self.start(&command) {
                let mut text = String::new();
                while let Some(line) = running.line().await {
                    text += &line;
                    // An event is either a single line, or ends with an unindented brace.
                    if line.starts_with('}') || line.starts_with("{\"") {
                        let event: Value = serde_json::from_str(&text).unwrap_or_default();
                        on_event(&event["object"], event["type"] == "DELETED");
                        text.clear();
                    }
                }
            }
            // The API server ends each watch after a timeout.
            sleep(Duration::from_secs(1)).await;
        }
    }

    fn command(&self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Command {
        let mut command = Command::new("kubectl");
        // With its own process group, kubectl does not receive the terminal's Ctrl-C.
        command.arg(format!("--context={}", self.context)).args(args).process_group(0);
        command
    }
}

/// A request to the API server that is in progress.
pub struct ApiCall(Subprocess);

impl ApiCall {
    /// Returns the result of [`Kubectl::call`] once the request has completed.
    pub fn poll(&mut self) -> Option<Result<Value, String>> {
        Some(self.0.try_wait().transpose()?.map_err(String::from).and_then(json))
    }
}

/// A `kubectl` process that is killed on drop.
pub struct RunningKubectl {
    _child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl RunningKubectl {
    /// Returns the next line of stdout, or `None` once the process has exited.
    pub async fn line(&mut self) -> Option<String> {
        self.lines.next_line().await.ok().flatten()
    }
}

fn json(output: SubprocessOutput) -> Result<Value, String> {
    let text = output.into_text().map_err(|error| error.reason)?;
    Ok(serde_json::from_str(&text).unwrap_or_default())
}

fn cannot_run(error: SubprocessError) -> String {
    format!("cannot run kubectl, which Squall needs for a cluster: {}", error.reason)
}
