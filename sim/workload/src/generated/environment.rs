//! What a generated workload needs from the run that it is part of.

use std::time::Duration;

use futures::future::BoxFuture;
use squall_record::{Fault, Name};
use tokio::sync::mpsc;

use crate::command::{CommandError, CommandFuture, LineFilter};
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
        take_line: LineFilter,
    ) -> Result<ClientCommand, CommandError>;

    /// Adds a line to the log, as if the process had printed it.
    fn log(&self, command: &ClientCommand, text: &str);

    /// Adds an invocation or completion to the history.
    fn record(&self, operation: ReportedOperation);

    /// Adds a note to the summary.
    fn add_note(&self, note: String);

    /// Makes the run inconclusive, because the client violated the protocol.
    fn reject_client(&self, reason: &str);
}

/// A running process of the client program. Dropping it kills the process.
pub struct ClientCommand {
    pub container: Name,
    /// Identifies the process within the run.
    pub id: u32,
    pub exit: CommandFuture,
}
