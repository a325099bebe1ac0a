//! Shows the progress of a testbed on stderr.

use std::io::{IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use indicatif::ProgressBar;
use squall_host::Mutex;
use squall_record::{Invocation, Selection};
use squall_testbed::Frontend;

use crate::exit::print_stderr;
use crate::sweep::progress::bar;

pub(crate) fn frontend(invocation: &Invocation) -> Arc<dyn Frontend> {
    let (download, status) = Default::default();
    Arc::new(Terminal { invocation: invocation.clone(), download, status })
}

struct Terminal {
    invocation: Invocation,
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

    fn show_status(&self, status: Option<(Duration, u8, &str)>) {
        let mut shown = self.status.lock();
        let Some((elapsed, percent, activity)) = status else {
            return shown.take().iter().for_each(|(progress, _)| progress.finish_and_clear());
        };
        let (progress, due_s) = shown.get_or_insert_with(|| (bar(100, "[{bar:30}] {msg}"), 10));
        let elapsed_s = elapsed.as_secs();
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
