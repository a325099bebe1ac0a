//! The state of guest processes at one time, for debugging.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::name::Name;

/// A runtime whose own frames or threads a native debugger does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LanguageRuntime {
    Go,
    Java,
    Python,
}

/// A core file that `squall inspect` has written, and the other files that a debugger needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CoreFile {
    pub container: Name,
    /// The pid in the container.
    pub pid: i32,
    pub program: String,
    pub runtime: Option<LanguageRuntime>,
    pub path: PathBuf,
    /// A copy of the executable.
    pub executable: PathBuf,
    /// The unpacked image, or `None` if the guest uses the local machine's libraries.
    pub sysroot: Option<PathBuf>,
}
