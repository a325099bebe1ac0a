//! The interface through which a testbed reports its progress.

/// The command line or the test library. A testbed prints nothing itself.
pub trait Frontend: Send + Sync {
    /// Prints a note, a warning or a line of progress.
    fn print(&self, line: &str);

    /// Shows the received and the total bytes of a download. `None` means that it has ended.
    fn show_download(&self, _progress: Option<(u64, u64)>) {}
}
