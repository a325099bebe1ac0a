//! The interface through which a testbed reports its progress.

use std::path::Path;
use std::time::Duration;

use squall_record::Selection;

/// The command line or the test library. A testbed prints nothing itself.
pub trait Frontend: Send + Sync {
    /// Prints a note, a warning or a line of progress.
    fn print(&self, line: &str);

    /// Shows the received and the total bytes of a download. `None` means that it has ended.
    fn show_download(&self, _progress: Option<(u64, u64)>) {}

    /// Shows the real time, the percentage and the activity of a slow step. `None` means that it
    /// has ended.
    fn show_status(&self, _status: Option<(Duration, u8, &str)>) {}

    /// Returns the command that repeats a run, if there is one.
    fn replay_command(&self, _file: &Path, _selection: &Selection, _seed: u64) -> Option<String> {
        None
    }
}
