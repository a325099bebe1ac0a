//! Shows a sweep's progress on stderr: a bar on a terminal, periodic lines otherwise. The caller
//! drives all updates, because a redraw thread would prevent forking.

use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use squall_report::sweep::per_minute;

use crate::exit::print_stderr;

const PLAIN_EVERY: Duration = Duration::from_secs(10);

pub(crate) struct SweepProgress {
    bar: Option<ProgressBar>,
    planned: u64,
    /// The number of runs that have ended, and how many of them did not pass.
    runs: u64,
    not_passed: u64,
    time: Option<Duration>,
    started: Instant,
    last_printed: Instant,
}

pub(crate) fn bar(length: u64, template: &str) -> ProgressBar {
    let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr());
    // Fall back to the default style if the template is invalid.
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.progress_chars("=> "));
    }
    bar
}

impl SweepProgress {
    pub(crate) fn new(planned: u64, time: Option<Duration>) -> Self {
        let is_terminal = stderr().is_terminal();
        let now = Instant::now();
        Self {
            bar: is_terminal.then(|| bar(planned, "{bar:30} {msg}")),
            planned,
            runs: 0,
            not_passed: 0,
            time,
            started: now,
            last_printed: now,
        }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Counts a run that has ended.
    pub(crate) fn add_run(&mut self, is_passed: bool) {
        self.runs += 1;
        self.not_passed += u64::from(!is_passed);
    }

    pub(crate) fn show(&mut self) {
        let message = || self.message(self.elapsed());
        match &self.bar {
            Some(bar) => {
                bar.set_position(self.runs);
                bar.set_message(message());
            }
            // Print nothing until the first run has finished.
            None if self.runs > 0 && self.last_printed.elapsed() >= PLAIN_EVERY => {
                print_stderr(message());
                self.last_printed = Instant::now();
            }
            None => {}
        }
    }

    /// Hides the progress bar while `print` runs.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        match &self.bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    pub(crate) fn clear(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }

    fn message(&self, elapsed: Duration) -> String {
        let Self { planned, runs, not_passed, time, .. } = *self;
        let mut text = format!("{runs} of {planned} runs");
        if not_passed > 0 {
            text += &format!(", {not_passed} not passed");
        }
        if runs > 0 {
            let rate = per_minute(runs, elapsed);
            let left = planned.saturating_sub(runs) as f64 / rate * 60.0;
            let left =
                time.map_or(left, |time| left.min(time.saturating_sub(elapsed).as_secs_f64()));
            text += &format!(", {rate:.0} a minute, {} left", format_seconds(left));
        }
        text
    }
}

fn format_seconds(seconds: f64) -> String {
    let seconds = seconds.ceil() as u64;
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, seconds) => format!("{minutes} min {seconds:02} s"),
        (hours, minutes, _) => format!("{hours} h {minutes:02} min"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_shows_rate_and_remaining_time() {
        let text = |time| {
            let mut progress = SweepProgress::new(200, time);
            (0..50).for_each(|run| progress.add_run(run >= 2));
            progress.message(Duration::from_secs(30))
        };
        assert_eq!(text(None), "50 of 200 runs, 2 not passed, 100 a minute, 1 min 30 s left");
        assert_eq!(
            text(Some(Duration::from_secs(40))),
            "50 of 200 runs, 2 not passed, 100 a minute, 10 s left"
        );
        assert_eq!(SweepProgress::new(200, None).message(Duration::ZERO), "0 of 200 runs");
        assert_eq!(format_seconds(7_260.0), "2 h 01 min");
    }
}
