//! The state of guest processes at one time, for debugging.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::name::Name;

/// Prefixes of the file names of the C and C++ runtime libraries.
const RUNTIME_FILES: [&str; 6] =
    ["libc.", "libc-", "ld-musl-", "libpthread", "libstdc++", "libgcc_s"];

/// Prefixes of the functions of statically linked C and Rust runtimes.
const RUNTIME_FUNCTIONS: [&str; 4] = ["__", "std::", "core::", "rust_"];

/// The native stacks of some processes of a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StackDump {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub container: Name,
    /// `None` if `squall inspect` requested the stacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<DumpCause>,
    /// The processes in order of creation.
    pub processes: Vec<ProcessStacks>,
}

/// An event at which a run records stacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DumpCause {
    /// The dump has the thread that received this signal.
    Crash(String),
    /// The dump has all processes of the command with this name.
    Timeout(String),
}

impl StackDump {
    pub fn is_crash(&self) -> bool {
        matches!(self.cause, Some(DumpCause::Crash(_)))
    }

    /// Returns the innermost named function of a crashed thread that is not part of the runtime.
    pub fn crash_site(&self) -> Option<&str> {
        // Go raises every fatal signal again in its signal handler.
        let process =
            self.processes.first().filter(|it| it.runtime != Some(LanguageRuntime::Go))?;
        let frames = &process.threads.first()?.frames;
        let abort = frames.iter().position(|it| it.function.as_deref() == Some("abort"));
        frames[abort.map_or(0, |index| index + 1)..].iter().find_map(|frame| {
            let file = frame.file.as_deref()?.rsplit('/').next()?;
            // Suffixes such as `.cold` and `.isra.0` depend on the optimizer.
            let function = frame.function.as_deref()?.split('.').next()?;
            let is_runtime = RUNTIME_FILES.iter().any(|it| file.starts_with(it))
                || RUNTIME_FUNCTIONS.iter().any(|it| function.starts_with(it));
            (!is_runtime).then_some(function)
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProcessStacks {
    /// The pid in the container.
    pub pid: i32,
    pub program: String,
    pub runtime: Option<LanguageRuntime>,
    pub threads: Vec<ThreadStack>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ThreadStack {
    /// The tid in the container.
    pub tid: i32,
    pub name: String,
    /// The innermost frame is first. A thread that a signal has stopped has none.
    pub frames: Vec<StackFrame>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StackFrame {
    /// `None` if the file has no symbol for the address.
    pub function: Option<String>,
    /// The path of the executable or library in the container, or `None` for generated code.
    pub file: Option<String>,
    /// The address that `addr2line` accepts for the file, or else the virtual address.
    pub address: u64,
}

/// A runtime whose own frames or threads a native debugger does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LanguageRuntime {
    Go,
    Java,
    Python,
}

/// A core file that `squall inspect` has written, and the other files that a debugger needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct CoreFile {
    pub container: Name,
    /// The pid in the container.
    pub pid: i32,
    pub program: String,
    pub runtime: Option<LanguageRuntime>,
    pub path: PathBuf,
    /// A copy of the executable.
    pub executable: PathBuf,
    /// A directory with copies of the mapped files. It also has each library by its soname.
    pub sysroot: PathBuf,
}
