//! Formats one request as `[01] 12:00:00 | backend=… | db=… | body=…`.

use std::fmt;
use std::io::{self, Write};
use std::time::{SystemTime, UNIX_EPOCH};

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
    /// Prints the row. A closed stdout is not an error.
    pub(super) fn print(&self) -> io::Result<()> {
        match writeln!(io::stdout(), "{self}") {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            result => result,
        }
    }
}

impl fmt::Display for RequestRow<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unix_s = self.at.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let (hour, minute, second) = (unix_s / 3600 % 24, unix_s / 60 % 60, unix_s % 60);
        write!(
            f,
            "[{:02}] {hour:02}:{minute:02}:{second:02} | backend={} | db={} | body={}",
            self.number,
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
    use std::time::Duration;

    use super::*;

    #[test]
    fn row_prints_request_number_time_backend_database_and_body() {
        let row = RequestRow {
            number: 1,
            at: UNIX_EPOCH + Duration::from_secs(86_400 + 3_723),
            backend: Some("10.42.2.8:8000, 10.42.0.11:8000"),
            database: Some("pg2"),
            body: "{\"users\":3,\"pod\":\"backend-1\"}\n",
        };
        assert_eq!(
            row.to_string(),
            "[01] 01:02:03 | backend=10.42.2.8:8000, 10.42.0.11:8000 | db=pg2 | body={\"users\":3,\"pod\":\"backend-1\"}"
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
            row.to_string(),
            "[112] 00:00:00 | backend=unknown | db=unknown | body=<html> <h1>502 Bad Gateway</h1> [2J</html>"
        );
    }
}
