//! The paths that a guest has changed most recently, for reports.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;

use squall_fault::activity::{FileActivity, FileChange, FileChangeKind};

use crate::timestamps::{FileTimes, SharedTimes, Timestamp};

/// Maximum number of remembered paths.
const ENTRIES_MAX: usize = 64;
/// Number of most recently changed files that are reported even if they are not open.
const RECENT_MAX: usize = 8;
/// Maximum number of reported files.
const FILES_MAX: usize = 16;

/// The last operation on each path, oldest first.
#[derive(Default)]
pub(crate) struct FileHistory(VecDeque<HistoryEntry>);

pub(crate) struct HistoryEntry {
    pub(crate) path: String,
    /// `None` if the file was only opened for writing.
    pub(crate) change: Option<(FileChangeKind, Timestamp)>,
    /// The file's timestamps, which show later writes.
    pub(crate) times: Option<SharedTimes>,
}

impl FileHistory {
    pub(crate) fn record(&mut self, entry: HistoryEntry) {
        let old_name = match &entry.change {
            Some((FileChangeKind::Renamed { from }, _)) => Some(from),
            _ => None,
        };
        // Renaming a directory also moves the files below it.
        let is_moved = |path: &str| old_name.is_some_and(|old| Path::new(path).starts_with(old));
        self.0.retain(|it| it.path != entry.path && !is_moved(&it.path));
        if self.0.len() == ENTRIES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(entry);
    }

    /// Returns the most recently changed files, followed by other files in `open`, which holds those
    /// that are open for writing.
    pub(crate) fn activity(
        &self,
        open: &BTreeMap<String, FileTimes>,
        now: Timestamp,
    ) -> Vec<FileActivity> {
        let recorded = self.0.iter().rev().map(|it| (&it.path, Some(it)));
        let others = open.keys().filter(|path| self.0.iter().all(|it| it.path != **path));
        let files = recorded.chain(others.map(|path| (path, None))).map(|(path, entry)| {
            let recorded_times = entry.and_then(|it| it.times.as_ref()).map(|it| *it.lock());
            let times = open.get(path).copied().or(recorded_times).unwrap_or_default();
            // A guest can set the modification time to any value, but not the change time.
            let write =
                times.modified.min(times.changed).map(|time| (FileChangeKind::Modified, time));
            let changes = write.into_iter().chain(entry.and_then(|it| it.change.clone()));
            let last_change = changes.max_by_key(|(_, time)| *time).map(|(kind, time)| {
                FileChange { kind, age_us: u64::try_from((now - time) / 1_000).unwrap_or(0) }
            });
            FileActivity {
                path: path.clone(),
                last_change,
                is_open_for_writing: open.contains_key(path),
            }
        });
        let mut files: Vec<FileActivity> = files.collect();
        files.sort_by_key(|file| file.last_change.as_ref().map_or(u64::MAX, |it| it.age_us));
        let reported = files.into_iter().enumerate().filter(|(index, file)| {
            file.is_open_for_writing || (*index < RECENT_MAX && file.last_change.is_some())
        });
        reported.map(|(_, file)| file).take(FILES_MAX).collect()
    }
}
