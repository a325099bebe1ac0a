//! Formats values and times for the details of findings.

use serde_json::Value;

use crate::Entry;

/// Formats a value as JSON, truncated to 60 characters.
pub(crate) fn short(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(60) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Describes the last read if it did not succeed, as a clause to append to a reason.
pub(crate) fn read_error(entries: &[Entry<'_>]) -> String {
    let last = entries.iter().rfind(|one| one.is_read());
    match last.filter(|read| !read.is_ok()) {
        Some(read) => match &read.error {
            Some(error) => format!("; {read} failed: {}", error.lines().next().unwrap_or_default()),
            None => format!("; {read} failed without an `error`"),
        },
        None => String::new(),
    }
}

/// Formats microseconds as `1.500 s`.
pub fn seconds(us: u64) -> String {
    format!("{}.{:03} s", us / 1_000_000, us / 1000 % 1000)
}
