//! HAProxy's date formats. Always UTC, the time zone of containers and of every simulated host.

use std::fmt::Display;
use std::time::SystemTime;

use chrono::{DateTime, Utc};

/// Formats a time as `%t`: `21/Nov/2026:01:38:12.408`.
pub(crate) fn with_millis(time: SystemTime) -> impl Display {
    DateTime::<Utc>::from(time).format("%d/%b/%Y:%H:%M:%S%.3f")
}

/// Formats a time as `%T`: `21/Nov/2026:01:38:12 +0000`.
pub(crate) fn with_zone(time: SystemTime) -> impl Display {
    DateTime::<Utc>::from(time).format("%d/%b/%Y:%H:%M:%S +0000")
}

/// Formats a syslog timestamp: `Nov 21 01:38:12`.
pub(crate) fn syslog(time: SystemTime) -> impl Display {
    DateTime::<Utc>::from(time).format("%b %e %H:%M:%S")
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    #[test]
    fn dates_match_haproxy_log_formats() {
        let time = UNIX_EPOCH + Duration::from_millis(951_782_400_007);
        let written = [
            with_millis(time).to_string(),
            with_zone(time).to_string(),
            syslog(time + Duration::from_secs(86_400)).to_string(),
        ];
        let expected =
            ["29/Feb/2000:00:00:00.007", "29/Feb/2000:00:00:00 +0000", "Mar  1 00:00:00"];
        assert_eq!(written, expected);
    }
}
