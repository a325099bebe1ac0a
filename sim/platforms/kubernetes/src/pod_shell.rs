//! Runs commands in a container of a pod.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use squall_subprocess::kubectl::Kubectl;
use tokio::process::Child;
use tokio::time::timeout;

use crate::wrapper::KUBECTL_STATUS;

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

    /// Runs a command in the container. Returns its stdout, or a user-facing error message.
    pub(crate) async fn run(
        &self,
        command: &[impl AsRef<str>],
        input: &str,
    ) -> Result<String, String> {
        let stdin = (!input.is_empty()).then_some("--stdin");
        let words = ["exec"].into_iter().chain(stdin).chain(self.into.iter().map(String::as_str));
        let words = words.chain(["--"]).chain(command.iter().map(AsRef::as_ref));
        let ended = timeout(EXEC_TIMEOUT, self.kubectl.spawn(words, input)?.wait_async()).await;
        let ended = ended.map_err(|_| format!("command timed out after {EXEC_TIMEOUT:?}"))??;
        if ended.status.success() {
            return Ok(String::from_utf8_lossy(&ended.stdout).into_owned());
        }
        // Remove the message that `kubectl` appends.
        Err(ended.stderr.split(KUBECTL_STATUS).next().unwrap_or_default().trim().to_owned())
    }

    /// Starts a command without a time limit. Dropping the child kills only `kubectl`.
    pub(crate) fn spawn(&self, args: &[String], has_stdin: bool) -> io::Result<Child> {
        let mut command = self.kubectl.streaming_command(["exec"]);
        if has_stdin {
            command.arg("--stdin").stdin(Stdio::piped());
        }
        command.args(&self.into).arg("--").args(args).stderr(Stdio::piped()).spawn()
    }
}
