//! Output of the simulated processes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::name::Name;

/// The last output of a process omits lines that are older than this, because they need not concern its exit.
pub const LAST_LINES_WINDOW_US: u64 = 1_000_000;

const ERROR_WORDS: [&str; 13] = [
    "error",
    "exception",
    "fatal",
    "panic",
    "emerg",
    "failed",
    "refused",
    "denied",
    "cannot",
    "could not",
    "unable",
    "not found",
    "no such",
];

/// The beginnings of stack frames and of hints that follow an error.
const NOISE_PREFIXES: [&str; 8] = [
    "Traceback (most",
    "at ",
    "File \"",
    "raise ",
    "throw ",
    "(Background on",
    "For further information",
    "npm ",
];

/// One line of a process's standard output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Log {
    /// Lines in time order. On overflow, the earliest are retained, and the last of each container.
    pub lines: Vec<Line>,
    /// Number of lines that were dropped.
    pub dropped: u64,
}

impl Log {
    /// Returns the lines that processes wrote.
    pub fn output(&self) -> impl DoubleEndedIterator<Item = &Line> + Clone {
        self.lines.iter().filter(|line| !line.is_preemption)
    }
}

/// Returns true if a line looks like an error message. Log formats vary, so this only selects evidence.
pub fn is_error(text: &str) -> bool {
    let lowercase = text.to_ascii_lowercase();
    ERROR_WORDS.iter().any(|word| lowercase.contains(word)) && !is_noise(text)
}

/// Returns true for an empty line, a stack frame or an access log entry.
pub fn is_noise(text: &str) -> bool {
    let text = text.trim();
    let is_access_log = text.contains(" HTTP/1.") && !text.contains("[error]");
    text.is_empty() || is_access_log || NOISE_PREFIXES.iter().any(|start| text.starts_with(start))
}

/// Removes the date and the time of day from the start of a line, because a report has its own times.
pub fn without_timestamp(text: &str) -> &str {
    let is_time = |word: &str| {
        word.as_bytes().windows(4).any(|it| matches!(it, [b':', b'0'..=b'5', b'0'..=b'9', b':']))
    };
    let mut length = 0;
    for word in text.split_inclusive([' ', '\t']).filter(|_| !text.starts_with('{')) {
        length += word.len();
        if is_time(word) {
            return text[length..].trim_start_matches("UTC ").trim_start();
        } else if word.len() > "Jan ".len() && !word.contains(|it: char| it.is_ascii_digit()) {
            break;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::without_timestamp;

    #[test]
    fn only_a_leading_timestamp_is_removed() {
        for (line, expected) in [
            ("2025-01-01 00:00:05.1 UTC failed", "failed"),
            ("2025-01-01T00:00:05Z\tERROR\tno leader", "ERROR\tno leader"),
            ("retrying at 00:00:05 again", "retrying at 00:00:05 again"),
        ] {
            assert_eq!(without_timestamp(line), expected);
        }
    }
}
