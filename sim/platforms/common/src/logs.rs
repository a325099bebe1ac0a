//! Parses the timestamped log lines of container runtimes.

use std::time::Duration;

use chrono::DateTime;

/// Splits a log line into its timestamp, as time since the Unix epoch, and its text.
pub fn split_timestamp(line: &str) -> Option<(Duration, &str)> {
    let (stamp, text) = line.split_once(' ')?;
    let at = DateTime::parse_from_rfc3339(stamp).ok()?;
    let at = Duration::new(at.timestamp().try_into().ok()?, at.timestamp_subsec_nanos());
    Some((at, text.trim_end_matches(['\n', '\r'])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_line_is_split_into_timestamp_and_text() {
        let line = "2026-12-20T20:55:20.000000005Z ready to accept connections \r\n";
        let (at, text) = split_timestamp(line).unwrap();
        assert_eq!(at, Duration::new(1_797_800_120, 5));
        assert_eq!(text, "ready to accept connections ");
        assert_eq!(split_timestamp("no time"), None);
    }
}
