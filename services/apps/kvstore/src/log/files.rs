//! File names in the data directory. `log-FIRST` holds the batches starting at FIRST, and
//! `snapshot-LAST` the state after batch LAST. Other files are ignored.

use squall_host::disk::Disk;

use crate::error::Error;

/// Sorted sequence numbers of the files in a data directory.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct DirectoryFiles {
    pub(crate) snapshots: Vec<u64>,
    pub(crate) segments: Vec<u64>,
    pub(crate) unfinished: bool,
}

impl DirectoryFiles {
    /// Lists `directory`, which need not exist.
    pub(crate) async fn list(disk: &Disk, directory: &str) -> Result<Self, Error> {
        let names = disk.list(directory).await;
        let mut files = Self::default();
        for name in names.map_err(Error::disk("list", directory))? {
            match name.split_once('-') {
                Some(("log", seq)) => files.segments.extend(parse(seq)),
                Some(("snapshot", seq)) => files.snapshots.extend(parse(seq)),
                _ => files.unfinished |= name == UNFINISHED,
            }
        }
        Ok(files)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.snapshots.is_empty() && self.segments.is_empty()
    }

    /// Returns the paths of the snapshots, then of the segments.
    pub(crate) fn paths(&self, directory: &str) -> Vec<String> {
        let snapshots = self.snapshots.iter().map(|last| snapshot(directory, *last));
        let segments = self.segments.iter().map(|first| segment(directory, *first));
        snapshots.chain(segments).collect()
    }
}

/// Temporary name of a snapshot that is being written.
const UNFINISHED: &str = "unfinished";

/// Returns the path to which a snapshot is written before it is renamed.
pub(crate) fn unfinished(directory: &str) -> String {
    format!("{directory}/{UNFINISHED}")
}

/// Returns the path of the log segment that starts at batch `first`.
pub(crate) fn segment(directory: &str, first: u64) -> String {
    format!("{directory}/log-{first:020}")
}

/// Returns the path of the snapshot taken after batch `last`.
pub(crate) fn snapshot(directory: &str, last: u64) -> String {
    format!("{directory}/snapshot-{last:020}")
}

/// Parses the sequence number in a file name. It is padded to 20 digits so that file names sort
/// numerically.
fn parse(digits: &str) -> Option<u64> {
    let is_number = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| digits.parse().ok()).flatten()
}
