//! A syscall that a guest could not make.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Name;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RejectedSyscall {
    pub container: Name,
    /// Names the program and the syscall.
    pub what: String,
    pub kind: RejectionKind,
}

/// How a rejected syscall behaves in a real container.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RejectionKind {
    /// It works.
    Unsupported,
    /// It works, but runtimes make it at every start without depending on it.
    Probed,
    /// The container's seccomp profile denies it.
    Denied,
}
