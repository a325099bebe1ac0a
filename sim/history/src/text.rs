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

/// Returns the reason for an inconclusive result if no read of one key succeeded.
pub(crate) fn no_successful_read(entries: &[Entry<'_>]) -> String {
    let key = entries.first().map(|entry| &entry.key).filter(|key| !key.is_null());
    let key = key.map(|key| format!(" of key {}", short(key))).unwrap_or_default();
    format!("no `read`{key} succeeded{}", read_error(entries, 0))
}

/// Describes the first unsuccessful read from `from_us` on, as a clause to append to a reason.
pub(crate) fn read_error(entries: &[Entry<'_>], from_us: u64) -> String {
    let mut reads = entries.iter().filter(|one| one.f.as_str() == "read" && !one.is_ok());
    match reads.find(|read| read.invoked_us >= from_us) {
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
