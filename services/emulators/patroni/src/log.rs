//! The agent's log, in Patroni's format (`2023-12-02 21:47:58,502 INFO: …`), which users and
//! scenarios match on.
//!
//! Out of scope: configurable log levels, log files.

use std::fmt::Display;
use std::time::SystemTime;

use chrono::{DateTime, Utc};
use squall_host::output::StandardOutput;

#[derive(Clone)]
pub struct PatroniLog(StandardOutput);

impl PatroniLog {
    /// Creates a logger that writes to `out`.
    pub fn new(out: StandardOutput) -> Self {
        Self(out)
    }

    pub fn info(&self, message: impl Display) {
        self.line("INFO", message);
    }

    /// Logs an unexpected but handled condition.
    pub fn warning(&self, message: impl Display) {
        self.line("WARNING", message);
    }

    pub fn error(&self, message: impl Display) {
        self.line("ERROR", message);
    }

    /// Makes the run inconclusive, because Patroni would have behaved differently.
    pub fn report_unsupported(&self, message: &str) {
        self.0.report_unsupported(&format!(
            "{message}; set `use: {{SERVICE: image}}` under `system`"
        ));
    }

    /// Converts a result to an `Option`, logging any error.
    pub fn ok<T, E: Display>(&self, result: Result<T, E>) -> Option<T> {
        result.map_err(|error| self.error(error)).ok()
    }

    pub fn line(&self, level: &str, message: impl Display) {
        // Python's `asctime` format, in UTC.
        let now = DateTime::<Utc>::from(SystemTime::now()).format("%Y-%m-%d %H:%M:%S,%3f");
        self.0.line(&format!("{now} {level}: {message}"));
    }
}
