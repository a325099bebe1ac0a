//! The result of a command in a container, as every platform reports it.

use std::sync::Arc;

use futures::future::BoxFuture;
use squall_host::command::CommandOutput;

/// Returns true if it has consumed a line, which is then neither recorded nor part of the result.
pub type LineFilter = Arc<dyn Fn(&str) -> bool + Send + Sync>;

/// A running command.
pub type CommandFuture = BoxFuture<'static, Result<CommandOutput, CommandError>>;

/// The reason why a command has no exit status.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("the container is not running")]
    NotRunning,
    #[error("the container stopped while the command was running")]
    ContainerStopped,
    /// The command could not be started, for example because its program does not exist.
    #[error("{0}")]
    CannotStart(String),
}
