//! Runs `kubectl`, through which all cluster access goes.

use std::ffi::OsStr;
use std::io;
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use squall_host::command::CommandOutput;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::{sleep, timeout};

/// Runs `kubectl` with a fixed context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Kubectl {
    pub(crate) context: String,
}

/// Timeout for a command. A dead API server never responds, and deleting a namespace takes up to a
/// minute.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(180);

/// A shell wrapper that execs a command and kills it when stdin closes, which happens whenever the
/// parent process exits.
const KILL_ON_EOF: &str =
    r#"exec 3<&0; (read -r _ <&3; kill $$) >/dev/null & exec "$@" 3<&- </dev/null"#;

impl Kubectl {
    /// Runs a command to completion. Returns its stdout, or a user-facing error message.
    pub(crate) async fn run(&self, command: &str) -> Result<String, String> {
        self.run_with_input(command, "").await
    }

    /// Like `run`, with `input` on stdin.
    pub(crate) async fn run_with_input(
        &self,
        command: &str,
        input: &str,
    ) -> Result<String, String> {
        let ended = timeout(COMMAND_TIMEOUT, self.output(command.split_whitespace(), input)).await;
        let ended = ended.map_err(|_| {
            let context = &self.context;
            format!("`kubectl {command}` timed out after {COMMAND_TIMEOUT:?}: is the cluster `{context}` reachable?")
        })??;
        if ended.status == 0 { Ok(ended.stdout) } else { Err(ended.stderr.trim().to_owned()) }
    }

    /// Runs `kubectl get` and returns the objects as JSON.
    pub(crate) async fn get(&self, what: &str) -> Result<Vec<Value>, String> {
        let text = self.run(&format!("get --output=json {what}")).await?;
        let mut found: Value =
            serde_json::from_str(&text).map_err(|error| format!("kubectl get {what}: {error}"))?;
        Ok(found["items"].as_array_mut().map(std::mem::take).unwrap_or_default())
    }

    /// Runs `kubectl` with these arguments and returns its status and output. Fails if it cannot be
    /// started.
    pub(crate) async fn output(
        &self,
        words: impl IntoIterator<Item = impl AsRef<OsStr>>,
        input: &str,
    ) -> Result<CommandOutput, String> {
        let mut command = Command::new("kubectl");
        command.args(["--context", &self.context]).args(words).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let ended = async {
            // Use a separate process group, so that Ctrl-C in the terminal does not reach kubectl.
            let mut child = command.process_group(0).spawn()?;
            if let Some(mut to) = child.stdin.take() {
                // If the command exits early, its own error is more useful than the write error.
                let _ = to.write_all(input.as_bytes()).await;
            }
            child.wait_with_output().await
        };
        let output = ended.await.map_err(|error| format!("kubectl: {error}"))?;
        Ok(CommandOutput {
            status: output.status.code().unwrap_or(1),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }

    /// Starts a command that runs until it is killed.
    pub(crate) fn start(&self, command: &str) -> io::Result<RunningKubectl> {
        let mut wrapper = Command::new("sh");
        wrapper.args(["-c", KILL_ON_EOF, "sh", "kubectl", "--context", &self.context]);
        wrapper.args(command.split_whitespace()).process_group(0).kill_on_drop(true);
        wrapper.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = wrapper.spawn()?;
        let out = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(RunningKubectl { _child: child, lines: BufReader::new(out).lines() })
    }

    /// Calls `on_event` for each existing object and for every later change, with `true` for a
    /// deletion. Never returns.
    pub(crate) async fn watch(&self, what: &str, mut on_event: impl FnMut(&Value, bool)) {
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
}

/// Runs commands in one container with `kubectl exec`.
#[derive(Clone)]
pub(crate) struct PodShell {
    kubectl: Kubectl,
    into: [String; 5],
}

/// Timeout for a command in a container, so that a hung command cannot block the scenario.
const EXEC_TIMEOUT: Duration = Duration::from_secs(60);

impl PodShell {
    pub(crate) fn new(kubectl: &Kubectl, namespace: &str, pod: &str, container: &str) -> Self {
        let into = [pod, "--namespace", namespace, "--container", container].map(str::to_owned);
        Self { kubectl: kubectl.clone(), into }
    }

    /// Runs a command in the container and returns its status and output. Fails if it cannot be
    /// started or times out.
    pub(crate) async fn output(
        &self,
        command: &[impl AsRef<str>],
        input: &str,
    ) -> Result<CommandOutput, String> {
        let stdin = (!input.is_empty()).then_some("--stdin");
        let words = ["exec"].into_iter().chain(stdin).chain(self.into.iter().map(String::as_str));
        let words = words.chain(["--"]).chain(command.iter().map(AsRef::as_ref));
        let ended = timeout(EXEC_TIMEOUT, self.kubectl.output(words, input)).await;
        let mut output =
            ended.map_err(|_| format!("command timed out after {EXEC_TIMEOUT:?}"))??;
        // Remove the message that `kubectl` appends.
        let own = output.stderr.find("command terminated with exit code");
        output.stderr.truncate(own.unwrap_or(output.stderr.len()));
        Ok(output)
    }

    /// Starts a command without stdin or a time limit. Dropping the child kills only `kubectl`.
    pub(crate) fn spawn(&self, args: &[String]) -> io::Result<Child> {
        let mut command = Command::new("kubectl");
        command.args(["--context", &self.kubectl.context, "exec"]).args(&self.into);
        command.arg("--").args(args).process_group(0).kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()
    }

    /// Runs a command in the container. Returns its stdout, or a user-facing error message.
    pub(crate) async fn run(
        &self,
        command: &[impl AsRef<str>],
        input: &str,
    ) -> Result<String, String> {
        let ended = self.output(command, input).await?;
        if ended.status == 0 { Ok(ended.stdout) } else { Err(ended.stderr.trim().to_owned()) }
    }
}

/// A `kubectl` process that is killed on drop.
pub(crate) struct RunningKubectl {
    /// Keeps the process's stdin open.
    _child: Child,
    lines: tokio::io::Lines<BufReader<ChildStdout>>,
}

impl RunningKubectl {
    /// Returns the next line of stdout, or `None` once the process has exited.
    pub(crate) async fn line(&mut self) -> Option<String> {
        self.lines.next_line().await.ok().flatten()
    }
}
