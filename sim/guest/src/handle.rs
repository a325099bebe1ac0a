//! The link between a platform and the guest that a container's program runs, if it runs one.
//!
//! A [`Program`](squall_host::Program) is opaque and is loaded before the run starts, so the handle
//! reaches the guest as a task-local value.

use std::sync::Arc;

use squall_host::output::StandardOutput;
use squall_host::{Mutex, ProcessSpec};
use tokio::sync::{mpsc, oneshot};

use crate::config::Config;
use crate::spawn::SpawnError;

tokio::task_local!(static HANDLE: GuestHandle);

/// A handle to the guest of one container start. Clones share their state.
#[derive(Clone, Default)]
pub struct GuestHandle {
    has_sdk: bool,
    /// The programs that commands may run.
    programs: Arc<[String]>,
    commands: Arc<Mutex<Option<mpsc::Sender<CommandRequest>>>>,
}

/// A command to run with the guest's user, environment and working directory.
pub struct GuestCommand {
    /// Identifies the command within the run. Must not be 0.
    pub id: u32,
    pub args: Vec<String>,
    /// The destinations of the lines of stdout and stderr.
    pub outputs: [StandardOutput; 2],
}

/// A command, and the channel for its exit status. Dropping the receiver kills the command.
pub(crate) type CommandRequest = (GuestCommand, oneshot::Sender<Result<i32, SpawnError>>);

impl GuestHandle {
    pub fn new(spec: &ProcessSpec, programs: Arc<[String]>) -> Self {
        Self { has_sdk: spec.has_sdk, programs, ..Self::default() }
    }

    /// Runs a container's program. A guest that it starts attaches to this handle.
    pub fn scope<F: Future>(self, program: F) -> impl Future<Output = F::Output> {
        HANDLE.scope(self, program)
    }

    /// Returns true if the program has started a guest.
    pub fn is_attached(&self) -> bool {
        self.commands.lock().is_some()
    }

    /// Runs a command and returns its exit status, or `None` if the guest exits first. Dropping the
    /// future kills the command and its descendants.
    pub async fn run(&self, command: GuestCommand) -> Option<Result<i32, SpawnError>> {
        let commands = self.commands.lock().clone()?;
        let (sender, receiver) = oneshot::channel();
        commands.send((command, sender)).await.ok()?;
        receiver.await.ok()
    }

    /// Attaches the calling guest. Prepares its configuration, and returns its command queue.
    pub(crate) fn attach(config: &mut Config) -> mpsc::Receiver<CommandRequest> {
        let handle = HANDLE.try_get().unwrap_or_default();
        config.sdk_command_id = config.sdk_command_id.or(handle.has_sdk.then_some(0));
        handle.programs.iter().for_each(|name| config.add_program(name));
        let (sender, receiver) = mpsc::channel(1);
        *handle.commands.lock() = Some(sender);
        receiver
    }
}
