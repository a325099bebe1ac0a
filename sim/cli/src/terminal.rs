//! Gives a testbed the limits of the command, and shows its progress on stderr.

use std::io::{IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use squall_host::Mutex;
use squall_record::{Invocation, Selection};
use squall_testbed::Frontend;
use squall_testbed::child::ChildSettings;

use crate::exit::print_stderr;
use crate::options::ExecutionArgs;

/// Returns the frontend of a command that starts now.
pub(crate) fn frontend(invocation: &Invocation, execution: ExecutionArgs) -> Arc<dyn Frontend> {
    Arc::new(Terminal {
        invocation: invocation.clone(),
        settings: execution.child_settings(),
        deadline: execution.max_time.and_then(|time| Instant::now().checked_add(time)),
        download: Mutex::default(),
        status: Mutex::default(),
    })
}

struct Terminal {
    invocation: Invocation,
    settings: ChildSettings,
    deadline: Option<Instant>,
    download: Mutex<Option<ProgressBar>>,
    /// The bar, and the elapsed seconds at which a line is due if stderr is not a terminal.
    status: Mutex<Option<(ProgressBar, u64)>>,
}

impl Frontend for Terminal {
    fn print(&self, line: &str) {
        if std::io::stderr().is_terminal() {
            // Erase the progress bar, which its next update redraws. A failure cannot be reported.
            drop(std::io::stderr().write_all(b"\r\x1b[2K"));
        }
        print_stderr(line);
    }

    fn child_settings(&self) -> ChildSettings {
        self.settings
    }

    fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    fn show_status(&self, status: Option<(Duration, u8, &str)>) {
        let mut shown = self.status.lock();
        let Some((elapsed, percent, activity)) = status else {
            return shown.take().iter().for_each(|(progress, _)| progress.finish_and_clear());
        };
        let elapsed_s = elapsed.as_secs();
        let (progress, due_s) =
            shown.get_or_insert_with(|| (bar(100, "[{bar:30}] {msg}"), elapsed_s + 10));
        let line = format!("[{elapsed_s} s] {activity}");
        if !std::io::stderr().is_terminal() && elapsed_s >= *due_s {
            *due_s = elapsed_s + elapsed_s.min(60);
            print_stderr(&line);
        }
        progress.set_position(percent.into());
        progress.set_message(line);
    }

    fn replay_command(&self, file: &Path, selection: &Selection, seed: u64) -> Option<String> {
        Some(self.invocation.run_command(file, selection, seed))
    }

    fn show_download(&self, progress: Option<(u64, u64)>) {
        const TEMPLATE: &str = "[{bar:30}] {decimal_bytes} of {decimal_total_bytes}, {eta} left";
        let mut download = self.download.lock();
        match progress {
            Some((done_bytes, total_bytes)) => {
                download.get_or_insert_with(|| bar(total_bytes, TEMPLATE)).set_position(done_bytes);
            }
            None => download.take().iter().for_each(ProgressBar::finish_and_clear),
        }
    }
}

fn bar(length: u64, template: &str) -> ProgressBar {
    let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr());
    // Fall back to the default style if the template is invalid.
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.progress_chars("=> "));
    }
    bar
}
