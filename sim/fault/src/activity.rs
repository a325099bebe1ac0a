//! What the threads of a guest were doing when a fault hit it, and which files they had changed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GuestActivity {
    /// Some or all of the threads that were at a failpoint, in a file syscall or running, in that order.
    pub threads: Vec<ThreadActivity>,
    /// Some or all of the files that were changed or open for writing, latest change first.
    pub files: Vec<FileActivity>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ThreadActivity {
    pub program: String,
    /// The thread's name, which is that of its program by default.
    pub name: String,
    /// The tid in the container's PID namespace.
    pub tid: i32,
    pub is_at_failpoint: bool,
    /// The name of the syscall. `None` if the thread was running.
    pub syscall: Option<String>,
    /// The syscall's file. For a rename, this is the new name.
    pub path: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileActivity {
    pub path: String,
    pub last_change: Option<FileChange>,
    pub is_open_for_writing: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileChange {
    pub kind: FileChangeKind,
    /// The time from the change to the fault, on the container's wall clock.
    pub age_us: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileChangeKind {
    Created,
    /// Opened with `O_TRUNC`.
    Truncated,
    /// Written or resized.
    Modified,
    Renamed {
        from: String,
    },
    Removed,
}
