//! What a generated workload needs from the run that it is part of.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use squall_host::command::CommandOutput;
use squall_record::{Fault, Name};
use tokio::sync::mpsc;

use crate::recorder::ReportedOperation;

/// The containers, the clock and the record of a run.
pub trait WorkloadEnvironment: Send + Sync {
    /// Returns the time since the start of the run.
    fn now(&self) -> Duration;

    /// Sleeps with the best resolution that the platform has.
    fn sleep_precisely(&self, duration: Duration) -> BoxFuture<'static, ()>;

    /// Returns the host names of the current nodes.
    fn nodes(&self) -> Vec<String>;

    /// Returns the faults that have been injected so far.
    fn faults(&self) -> Vec<Fault>;

    /// Starts the client program with `input` as the lines of its stdin. A line of stdout is logged
    /// unless `take_line` returns true for it.
    fn start_client(
        &self,
        input: mpsc::Receiver<String>,
        take_line: Arc<dyn Fn(&str) -> bool + Send + Sync>,
    ) -> Result<ClientCommand, ClientError>;

    /// Adds a line to the log, as if the process had printed it.
    fn log(&self, command: &ClientCommand, text: &str);

    /// Adds an invocation or completion to the history.
    fn record(&self, operation: ReportedOperation);

    fn add_note(&self, note: String);

    /// Makes the run inconclusive, because the client violated the protocol.
    fn reject_client(&self, reason: &str);
}

/// A running process of the client program. Dropping it kills the process.
pub struct ClientCommand {
    pub container: Name,
    /// Identifies the process within the run.
    pub id: u32,
    pub exit: BoxFuture<'static, Result<CommandOutput, ClientError>>,
}

/// The reason why the platform could not run the client program.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct ClientError {
    pub message: String,
    /// False if another attempt may succeed, as when the container is not running.
    pub is_permanent: bool,
}

impl ClientError {
    pub(super) fn not_running() -> Self {
        Self { message: "the container is not running".to_owned(), is_permanent: false }
    }
}
