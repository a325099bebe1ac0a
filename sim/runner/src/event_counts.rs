//! How often each service produced each class of event at which a failpoint can fire.
//!
//! Failpoints are generated from these counts. Paths and log lines are reduced to their [`shape`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_fault::failpoint::SyscallClass;
use squall_host::Mutex;

/// Events within this time after a container's start count as part of its startup.
pub const STARTUP_WINDOW: Duration = Duration::from_secs(5);

/// Maximum length of a shape, in bytes.
const SHAPE_MAX_BYTES: usize = 160;

/// The events of the guests and the Rust services in one run, by service or workload.
pub type EventCounts = BTreeMap<String, ServiceEvents>;

/// Receives the counts when a run ends. Clones share their state.
pub type EventCountsSink = Arc<Mutex<EventCounts>>;

/// The events of one service. With replicas, each count is the maximum over them, or the mean for calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceEvents {
    /// The time during which the `steady` events were counted.
    pub steady_time: Duration,
    /// Sorted by class.
    pub classes: Vec<(EventClass, EventCount)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EventClass {
    /// A syscall on the files that match this pattern.
    File(SyscallClass, String),
    /// A send to a service or client, on a connection with this server port.
    Send { peer: Option<String>, port: u16 },
    /// A log line that matches this pattern.
    Log(String),
    /// A call to another service, whose name matches this pattern.
    Call { peer: String, name: String },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventCount {
    /// Occurrences within [`STARTUP_WINDOW`] of a start.
    pub startup: u64,
    /// All other occurrences.
    pub steady: u64,
}

/// Returns a pattern that matches `text` and its variants with other numbers. Each word that
/// contains a digit becomes `*`, and so does punctuation between such words.
pub fn shape(text: &str) -> String {
    let mut shape = String::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let is_word = first.is_alphanumeric();
        let end = rest.find(|c: char| c.is_alphanumeric() != is_word).unwrap_or(rest.len());
        let (token, tail) = rest.split_at(end);
        rest = tail;
        if token.contains(|c: char| c.is_ascii_digit()) {
            let previous = shape.trim_end_matches([' ', '-', '.', ':', ',', '_', '+']);
            shape.truncate(previous.strip_suffix('*').map_or(shape.len(), str::len));
            shape.push('*');
        } else {
            // `$` would be interpolated in a scenario file.
            shape.extend(token.chars().map(|c| if c.is_control() || c == '$' { '*' } else { c }));
        }
        if shape.len() > SHAPE_MAX_BYTES {
            shape.truncate(shape.floor_char_boundary(SHAPE_MAX_BYTES));
            shape.push('*');
            break;
        }
    }
    shape
}

/// Returns true if `line` contains `pattern`, in which `*` matches any characters.
pub fn line_matches(pattern: &str, line: &str) -> bool {
    let rest = pattern.split('*').try_fold(line, |rest, part| Some(rest.split_once(part)?.1));
    rest.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shape_replaces_numbers_and_matches_its_text() {
        for (text, expected) in [
            ("/data/wal/00000001-000000af.wal", "/data/wal/*.wal"),
            ("2025-01-01 00:00:07.25 8e9e became leader at term 2", "* became leader at term *"),
            ("ready", "ready"),
        ] {
            assert_eq!(shape(text), expected);
            assert!(line_matches(expected, text));
        }
        assert!(line_matches(&shape(&"é 1 ".repeat(200)), &"é 2 ".repeat(200)));
        assert!(!line_matches("leader*became", "became leader"));
    }
}
