//! Output of the simulated processes.

use serde::{Deserialize, Serialize};

use crate::name::Name;

/// One line of a process's standard output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub host: Name,
    pub text: String,
}

/// The retained log lines, and a count of the dropped ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// Lines in time order. On overflow, the earliest are retained.
    pub lines: Vec<Line>,
    /// Number of later lines that were dropped.
    pub dropped: u64,
}
