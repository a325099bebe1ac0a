//! Writes `log stdout` lines and HAProxy's stderr warnings to standard output, since a container
//! log merges both.
//!
//! Out of scope: syslog over UDP or a socket. Such targets are accepted and ignored.

mod fields;
mod record;

use std::time::SystemTime;

use squall_host::output::StandardOutput;

use crate::clock;
use crate::config::logs::{LineFormat, LogTarget, SyslogLevel};

pub(crate) use record::{LoggedRequest, SessionLogRecord};

/// The pid shown in log lines: that of a container's first process.
pub(crate) const PID: u32 = 1;

#[derive(Clone)]
pub(crate) struct ProxyLogger {
    out: StandardOutput,
    targets: Vec<LogTarget>,
    tag: String,
}

impl ProxyLogger {
    pub(crate) fn new(out: StandardOutput, targets: Vec<LogTarget>, tag: &str) -> Self {
        Self { out, targets, tag: tag.to_owned() }
    }

    /// Returns true if at least one log target is configured.
    pub(crate) fn is_enabled(&self) -> bool {
        !self.targets.is_empty()
    }

    pub(crate) fn line(&self, level: SyslogLevel, text: &str) {
        for target in self.targets.iter().filter(|target| level <= target.level_max) {
            match target.format {
                LineFormat::Raw => self.out.line(text),
                LineFormat::Short => self.out.line(&format!("<{}>{text}", level as u8)),
                LineFormat::Rfc3164 => {
                    let priority = u32::from(target.facility) * 8 + level as u32;
                    let date = clock::syslog(SystemTime::now());
                    let tag = &self.tag;
                    self.out.line(&format!("<{priority}>{date} {tag}[{PID}]: {text}"));
                }
            }
        }
    }

    /// Reports a state change both as a stderr warning and in the log.
    pub(crate) fn event(&self, level: SyslogLevel, text: &str) {
        self.warn("WARNING", text);
        self.line(level, text);
    }

    pub(crate) fn warn(&self, label: &str, text: &str) {
        let label = format!("[{label}]");
        self.out.line(&format!("{label:<10} ({PID}) : {text}"));
    }
}
