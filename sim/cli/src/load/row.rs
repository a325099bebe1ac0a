//! Formats one request as `[01] 12:00:00 | backend=… | db=… | body=…`.

use std::io::{self, Write};
use std::time::SystemTime;

use chrono::{DateTime, Utc};

/// Maximum number of body bytes printed.
const BODY_BYTES_MAX: usize = 4096;

pub(super) struct RequestRow<'a> {
    /// The 1-based request number, or the request's index in a record.
    pub(super) number: u64,
    pub(super) at: SystemTime,
    pub(super) backend: Option<&'a str>,
    pub(super) database: Option<&'a str>,
    pub(super) body: &'a str,
}

impl RequestRow<'_> {
    pub(super) fn write(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(
            out,
            "[{:02}] {} | backend={} | db={} | body={}",
            self.number,
            DateTime::<Utc>::from(self.at).format("%H:%M:%S"),
            self.backend.unwrap_or("unknown"),
            self.database.unwrap_or("unknown"),
            on_one_line(self.body)
        )
    }
}

/// Truncates a body and removes line breaks and control characters.
fn on_one_line(body: &str) -> String {
    let body = &body[..body.floor_char_boundary(BODY_BYTES_MAX)];
    let lines: Vec<&str> =
        body.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
    lines.join(" ").replace(char::is_control, "")
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    fn line(row: &RequestRow<'_>) -> String {
        let mut out = Vec::new();
        row.write(&mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn row_has_exact_format() {
        let row = RequestRow {
            number: 1,
            at: UNIX_EPOCH + Duration::from_secs(86_400 + 3_723),
            backend: Some("10.42.2.8:8000, 10.42.0.11:8000"),
            database: Some("pg2"),
            body: "{\"users\":3,\"pod\":\"backend-1\"}\n",
        };
        assert_eq!(
            line(&row),
            "[01] 01:02:03 | backend=10.42.2.8:8000, 10.42.0.11:8000 | db=pg2 | body={\"users\":3,\"pod\":\"backend-1\"}\n"
        );
    }

    #[test]
    fn multiline_body_is_flattened_without_control_characters() {
        let row = RequestRow {
            number: 112,
            at: UNIX_EPOCH,
            backend: None,
            database: None,
            body: "<html>\r\n  <h1>502 Bad Gateway</h1>\r\n\u{1b}[2J</html>",
        };
        assert_eq!(
            line(&row),
            "[112] 00:00:00 | backend=unknown | db=unknown | body=<html> <h1>502 Bad Gateway</h1> [2J</html>\n"
        );
    }
}
