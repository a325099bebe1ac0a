//! The error with which a guest ends.

use std::io;

use squall_host::launch::ExitError;

use crate::spawn::SpawnError;
use crate::userns::is_real_root;

/// An error that prevented a guest from starting, or its non-zero exit.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Ended(#[from] ExitError),
    #[error("cannot create the guest's file system")]
    Files(#[from] io::Error),
    #[error("{0}{hint}", hint = hint(.0))]
    Start(#[source] SpawnError),
}

impl Error {
    /// Describes the error if the local machine, not the container, lacked a resource.
    pub(crate) fn describe_exhaustion(&self) -> Option<String> {
        let (Self::Files(cause)
        | Self::Start(SpawnError::Process(cause) | SpawnError::Step(_, cause))) = self
        else {
            return None;
        };
        Some(format!("{self}: {cause}; {}", exhaustion_help(cause)?))
    }
}

/// Returns advice if a syscall of Squall failed because a resource of the local machine is exhausted.
pub(crate) fn exhaustion_help(error: &io::Error) -> Option<&'static str> {
    match error.raw_os_error()? {
        libc::EMFILE => Some("raise the hard limit on open files (`ulimit -Hn`)"),
        libc::ENFILE => Some("raise `fs.file-max` with sysctl"),
        libc::EAGAIN => Some("raise the local limit on processes (`ulimit -u` or `pids.max`)"),
        libc::ENOMEM => Some("free memory on the local machine"),
        _ => None,
    }
}

/// Returns advice on enabling namespaces, if the spawn failed for lack of permission.
fn hint(error: &SpawnError) -> &'static str {
    if !is_forbidden(error) {
        ""
    } else if is_real_root() {
        " (guests need namespaces: in a container, start it with `--privileged`)"
    } else {
        " (guests need user namespaces: `sysctl kernel.unprivileged_userns_clone=1`, \
             `sysctl kernel.apparmor_restrict_unprivileged_userns=0` or `sysctl user.max_user_namespaces=10000`; \
             or run as root)"
    }
}

fn is_forbidden(error: &SpawnError) -> bool {
    let (SpawnError::Process(cause) | SpawnError::Step(_, cause)) = error;
    // ENOSPC and EUSERS mean that a namespace limit was reached.
    let forbidden = [libc::EPERM, libc::EACCES, libc::ENOSPC, libc::EUSERS];
    cause.raw_os_error().is_some_and(|errno| forbidden.contains(&errno))
}
