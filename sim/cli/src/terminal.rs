//! Shows the progress of a testbed on stderr.

use std::io::{IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;

use indicatif::ProgressBar;
use squall_host::Mutex;
use squall_record::{Invocation, Selection};
use squall_testbed::Frontend;

use crate::exit::print_stderr;
use crate::sweep::progress::bar;

pub(crate) fn frontend(invocation: &Invocation) -> Arc<dyn Frontend> {
    Arc::new(Terminal { invocation: invocation.clone(), download: Mutex::default() })
}

struct Terminal {
    invocation: Invocation,
    download: Mutex<Option<ProgressBar>>,
}

impl Frontend for Terminal {
    fn print(&self, line: &str) {
        if std::io::stderr().is_terminal() {
            // Erase the progress bar, which its next update redraws. A failure cannot be reported.
            drop(std::io::stderr().write_all(b"\r\x1b[2K"));
        }
        print_stderr(line);
    }

    fn show_status(&self, status: &str) {
        if std::io::stderr().is_terminal() {
            print_stderr(status);
        }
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
