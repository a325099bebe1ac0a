//! Runs other programs on the host to completion and captures their output.
//!
//! A service that manages another, such as an agent for PostgreSQL, runs commands like `pg_ctl` and
//! `pg_basebackup`. In simulation these are emulated, so the agent's code is the same as in
//! production. Out of scope: pipes, terminals, standard input, and children that outlive their
//! command (for emulators, see [`crate::background`]).

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

/// A command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandLine {
    /// The program (a path, or a name to search for in `PATH`) followed by its arguments.
    pub args: Vec<String>,
    /// Environment variables to set in addition to the caller's.
    pub env: BTreeMap<String, String>,
}

/// The exit status and output of a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandOutput {
    /// The exit status, or the negated signal number if a signal killed the command.
    pub status: i32,
    /// Captured standard output.
    pub stdout: String,
    /// Captured standard error.
    pub stderr: String,
}

/// A file that a command created or overwrote, as it was when the command exited.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WrittenFile {
    /// The absolute path in the container.
    pub path: String,
    /// The contents, with invalid UTF-8 replaced.
    pub text: String,
    /// The time from the last write to the exit.
    pub age: Duration,
}

impl CommandOutput {
    /// Creates a result with the given exit status and no output.
    pub fn status(status: i32) -> Self {
        Self { status, ..Self::default() }
    }

    /// Creates a result with the given exit status and standard output.
    pub fn with_stdout(status: i32, stdout: String) -> Self {
        Self { stdout, ..Self::status(status) }
    }

    /// Creates a result with status 0 for true and 1 for false, like test(1).
    pub fn from_bool(truth: bool) -> Self {
        Self::status(i32::from(!truth))
    }
}

impl CommandLine {
    /// Creates a command line from a program and its arguments.
    pub fn new<S: Into<String>>(args: impl IntoIterator<Item = S>) -> Self {
        Self { args: args.into_iter().map(Into::into).collect(), env: BTreeMap::new() }
    }

    /// Adds an environment variable.
    #[must_use]
    pub fn with_env(mut self, name: &str, value: impl Into<String>) -> Self {
        self.env.insert(name.to_owned(), value.into());
        self
    }
}

/// Executes commands. Implemented by [`crate::real`] and by the simulator.
pub trait CommandDriver: Send + Sync + 'static {
    /// Runs a command to completion. Dropping the future kills it.
    ///
    /// # Errors
    ///
    /// Fails with `NotFound` if the program does not exist.
    fn run(&self, command: CommandLine) -> BoxFuture<'static, io::Result<CommandOutput>>;
}

/// A handle for running commands on a host. Clones share the driver.
#[derive(Clone, Default)]
pub struct HostCommands(Option<Arc<dyn CommandDriver>>);

impl HostCommands {
    /// Creates a handle that uses `driver`.
    pub fn new(driver: impl CommandDriver) -> Self {
        Self(Some(Arc::new(driver)))
    }

    /// Runs a command to completion, killing it after `deadline`.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the program does not exist, and
    /// [`io::ErrorKind::TimedOut`] if it was killed.
    pub async fn run(&self, command: CommandLine, deadline: Duration) -> io::Result<CommandOutput> {
        let Some(driver) = &self.0 else {
            let name = command.args.first().map_or("", String::as_str);
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!("no command `{name}` on this machine"),
            ));
        };
        let run = driver.run(command);
        match tokio::time::timeout(deadline, run).await {
            Ok(done) => done,
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        }
    }
}
