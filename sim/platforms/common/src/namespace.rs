//! Runs commands in a container's network namespace.

use std::fs::{File, read_link};
use std::sync::Arc;

use futures::future::BoxFuture;

/// Runs a command with the given stdin in a container's network namespace on a remote machine.
/// Returns its stdout, or a user-facing error message.
pub type RemoteShell =
    Arc<dyn Fn(&[&str], &str) -> BoxFuture<'static, Result<String, String>> + Send + Sync>;

/// A way to access a container's network namespace.
#[derive(Clone)]
pub enum ContainerNetwork {
    /// The pid of a local process in the namespace.
    Local(i32),
    Remote(RemoteShell),
}

impl ContainerNetwork {
    /// Runs a command in the namespace. Returns its stdout, or a user-facing error message.
    pub async fn run(&self, command: &[&str], input: &str) -> Result<String, String> {
        match self {
            Self::Local(pid) => {
                let network = format!("--net={}", path(*pid)?);
                let words = [&["nsenter", &network], command].concat();
                Ok(squall_subprocess::run_async(&words, input).await?)
            }
            Self::Remote(shell) => shell(command, input).await,
        }
    }

    /// Opens the namespace so that a local thread can enter it. The error is a user-facing message.
    pub(crate) fn open(&self) -> Result<File, String> {
        match self {
            Self::Local(pid) => {
                let path = path(*pid)?;
                File::open(&path).map_err(|error| format!("{path}: {error}"))
            }
            Self::Remote(_) => Err("the container is on a remote machine".to_owned()),
        }
    }
}

/// Returns the path of a process's network namespace. Fails for the host's namespace, which must
/// not be modified.
pub fn path(pid: i32) -> Result<String, String> {
    let path = format!("/proc/{pid}/ns/net");
    let is_host_namespace = read_link(&path).ok() == read_link("/proc/self/ns/net").ok();
    if is_host_namespace {
        Err("the container uses the host network, which Squall does not modify".to_owned())
    } else {
        Ok(path)
    }
}
