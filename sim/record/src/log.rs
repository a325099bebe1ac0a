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
    /// Whether the simulator wrote the line, to describe a preemption.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_preemption: bool,
}

impl Line {
    /// Returns a line that a process wrote.
    pub fn new(at_us: u64, host: impl Into<Name>, text: impl Into<String>) -> Self {
        Self { at_us, host: host.into(), text: text.into(), is_preemption: false }
    }
}

/// The retained log lines, and a count of the dropped ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// Lines in time order. On overflow, the earliest are retained.
    pub lines: Vec<Line>,
    /// Number of later lines that were dropped.
    pub dropped: u64,
}

impl Log {
    /// Returns the lines that processes wrote.
    pub fn output(&self) -> impl DoubleEndedIterator<Item = &Line> + Clone {
        self.lines.iter().filter(|line| !line.is_preemption)
    }
}
