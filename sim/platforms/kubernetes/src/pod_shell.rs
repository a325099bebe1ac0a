//! Runs commands in a container of a pod.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use squall_host::command::CommandOutput;
use squall_subprocess::kubectl::Kubectl;
use tokio::process::Child;
use tokio::time::timeout;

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
        let ended = timeout(EXEC_TIMEOUT, self.kubectl.spawn(words, input)?.wait_async()).await;
        let ended = ended.map_err(|_| format!("command timed out after {EXEC_TIMEOUT:?}"))??;
        let mut output = CommandOutput {
            status: ended.status.code().unwrap_or(1),
            stdout: String::from_utf8_lossy(&ended.stdout).into_owned(),
            stderr: ended.stderr,
        };
        // Remove the message that `kubectl` appends.
        let own = output.stderr.find("command terminated with exit code");
        output.stderr.truncate(own.unwrap_or(output.stderr.len()));
        Ok(output)
    }

    /// Starts a command without a time limit. Dropping the child kills only `kubectl`.
    pub(crate) fn spawn(&self, args: &[String], has_stdin: bool) -> io::Result<Child> {
        let mut command = self.kubectl.streaming_command(["exec"]);
        if has_stdin {
            command.arg("--stdin").stdin(Stdio::piped());
        }
        command.args(&self.into).arg("--").args(args).stderr(Stdio::piped()).spawn()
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
