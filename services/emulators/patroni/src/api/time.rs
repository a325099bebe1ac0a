//! Parses PostgreSQL timestamps and reads the wall clock.

use std::time::SystemTime;

use chrono::{DateTime, Utc};

/// Converts a PostgreSQL timestamp to Unix seconds. Returns 0 if it is absent or invalid.
pub(super) fn epoch_s(text: Option<&str>) -> f64 {
    let form = "%Y-%m-%d %H:%M:%S%.f%#z";
    let time = text.and_then(|text| DateTime::parse_from_str(text, form).ok());
    time.map_or(0.0, |time| time.timestamp_micros() as f64 / 1e6)
}

/// Returns the wall-clock time in microseconds since the Unix epoch.
pub(super) fn now_us() -> i64 {
    DateTime::<Utc>::from(SystemTime::now()).timestamp_micros()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postgres_timestamps_are_parsed() {
        for text in ["2023-12-02 21:47:58.500000+00:00", "2023-12-02 23:47:58.500000+02"] {
            assert_eq!(epoch_s(Some(text)), 1_701_553_678.5, "{text}");
        }
        assert_eq!(epoch_s(Some("yesterday")), 0.0);
    }
}
