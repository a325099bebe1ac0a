//! The interface through which a testbed gets its limits, and reports its progress.

use std::path::Path;
use std::time::{Duration, Instant};

use squall_record::Selection;

use crate::child::ChildSettings;

/// The command line or the test library. A testbed prints nothing itself.
pub trait Frontend: Send + Sync {
    /// Prints a note, a warning or a line of progress.
    fn print(&self, line: &str);

    fn child_settings(&self) -> ChildSettings {
        ChildSettings::DEFAULT
    }

    /// Returns the time by which all runs must have ended, if there is one.
    fn deadline(&self) -> Option<Instant> {
        None
    }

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
