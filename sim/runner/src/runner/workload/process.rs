//! One process of the user's client program, and the protocol on its stdin and stdout.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use squall_record::{Name, Outcome};
use squall_scenario::file::GeneratedWorkload;
use squall_scenario::units::text::duration;
use tokio::sync::mpsc;

use super::Workload;
use crate::Runner;
use crate::platform::{CommandError, CommandFuture, ContainerCommand};
use crate::runner::commands::containers;
use squall_check::symptom::error_message;

/// The name of the clients in the log.
const LABEL: &str = "client";

/// A client process. Dropping it kills the process.
pub(super) struct ClientProcess {
    pub(super) container: Name,
    command_id: u32,
    requests: mpsc::Sender<String>,
    responses: mpsc::Receiver<Response>,
    exit: CommandFuture,
}

/// A line of stdout that completes a request.
#[derive(Debug, Deserialize)]
pub(super) struct Response {
    r#type: ResponseType,
    /// `None` if the key is missing, which differs from null.
    #[serde(default, deserialize_with = "present")]
    pub(super) value: Option<Value>,
    #[serde(default)]
    error: Value,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ResponseType {
    Ok,
    Fail,
    Info,
}

/// The reason why a request has no response. The process is then gone.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum NoResponse {
    #[error("the client did not respond within {}", duration(*.0))]
    TimedOut(Duration),
    #[error("the client exited with status {0}{separator}{1}", separator = if .1.is_empty() { "" } else { ": " })]
    Exited(i32, String),
    #[error("cannot run the client: {0}")]
    Platform(CommandError),
}

impl ClientProcess {
    pub(super) fn start(runner: &Runner, workload: &GeneratedWorkload) -> Result<Self, NoResponse> {
        let all = containers(runner, &workload.service).map_err(NoResponse::Platform)?;
        let first = all.into_iter().next();
        let (container, host) = first.ok_or(NoResponse::Platform(CommandError::NotRunning))?;
        // There is one request at a time. A second response is retained so that it is detected.
        let ((requests, input), (sender, responses)) = (mpsc::channel(1), mpsc::channel(2));
        let take_response = move |line: &str| {
            Response::parse(line).map(|response| drop(sender.try_send(response))).is_some()
        };
        let command_id = runner.journal.reports().add_command(LABEL);
        let command = ContainerCommand {
            id: command_id,
            args: workload.client.clone(),
            is_auxiliary: false,
            input: Some(input),
            stdout_filter: Some(Arc::new(take_response)),
        };
        let exit = runner.platform.run_command(host, command);
        Ok(Self { container, command_id, requests, responses, exit })
    }

    /// Returns this process unless it has exited. An unrequested response stops the workload and makes
    /// the run inconclusive, because earlier ones may have been attributed to the wrong requests.
    pub(super) fn check(mut self, workload: &Workload<'_>) -> Option<Self> {
        if self.responses.try_recv().is_ok() {
            workload.reject_client("the client printed more than one response to a request");
            return None;
        }
        (&mut self.exit).now_or_never().is_none().then_some(self)
    }

    /// Waits for the response until `expiry` returns the time limit that has elapsed.
    pub(super) async fn request(
        mut self,
        request: &Value,
        expiry: impl Future<Output = Duration>,
    ) -> Result<(Self, Response), NoResponse> {
        // The process has read the previous request, unless it has exited.
        let _ = self.requests.try_send(request.to_string());
        tokio::select! {
            biased;
            Some(response) = self.responses.recv() => Ok((self, response)),
            exit = &mut self.exit => Err(match exit {
                Ok(output) => NoResponse::Exited(output.status, error_message(&output.stderr)),
                Err(error) => NoResponse::Platform(error),
            }),
            limit = expiry => Err(NoResponse::TimedOut(limit)),
        }
    }

    /// Waits until the process exits. It must then be dropped.
    pub(super) async fn exited(&mut self) {
        let _ = (&mut self.exit).await; // the next request starts another process
    }

    /// Adds a line to the log, as if the process had printed it.
    pub(super) fn log(&self, runner: &Runner, text: &str) {
        let (now, host) = (runner.platform.now(), self.container.as_str());
        runner.journal.record_output(now, host, self.command_id, text, None);
    }
}

impl Response {
    fn parse(line: &str) -> Option<Self> {
        // serde would also accept an array of the fields.
        serde_json::from_str(line).ok().filter(|_| line.trim_start().starts_with('{'))
    }

    pub(super) fn outcome(&self) -> Outcome {
        match self.r#type {
            ResponseType::Ok => Outcome::Ok,
            ResponseType::Fail => Outcome::Failed,
            ResponseType::Info => Outcome::Indeterminate,
        }
    }

    pub(super) fn error(&self) -> Option<String> {
        crate::message::text(self.error.clone())
    }
}

fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}
