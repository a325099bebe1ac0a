//! A rate-limited error log, so that an endless retry loop cannot fill the disk.

use std::time::Duration;

use squall_host::Mutex;
use squall_host::output::StandardOutput;
use tokio::time::Instant;

const LINES_MAX: u64 = 20;
const PERIOD: Duration = Duration::from_secs(1);

pub(crate) struct BoundedLog {
    out: StandardOutput,
    period: Mutex<Period>,
}

struct Period {
    began: Instant,
    lines: u64,
}

impl BoundedLog {
    pub(crate) fn new(out: StandardOutput) -> Self {
        let began = Instant::now();
        Self { out, period: Mutex::new(Period { began, lines: 0 }) }
    }

    /// Logs a line unless the rate limit is exceeded. The number of dropped lines is logged in the
    /// next period.
    pub(crate) fn line(&self, line: &str) {
        let mut period = self.period.lock();
        if period.began.elapsed() >= PERIOD {
            if let left_out @ 1.. = period.lines.saturating_sub(LINES_MAX) {
                self.out.line(&format!("... {left_out} similar lines omitted"));
            }
            *period = Period { began: Instant::now(), lines: 0 };
        }
        period.lines += 1;
        if period.lines <= LINES_MAX {
            self.out.line(line);
        }
    }

    pub(crate) fn always(&self, line: &str) {
        self.out.line(line);
    }
}
