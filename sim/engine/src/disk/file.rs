//! The contents of one file as processes read them. [`DirtyFile`] determines what is durable.
//!
//! Out of scope: paths, latency.

use squall_disk::{CrashModel, DirtyFile, FileState, discarded_contents};
use squall_fault::SeededRandom;
use squall_fault::disk::DiscardedKind;

use crate::interpose;

#[derive(Clone, Debug, Default)]
pub(super) struct DiskFile {
    pub(super) data: Vec<u8>,
    dirty: DirtyFile,
}

impl DiskFile {
    pub(super) fn append(&mut self, data: &[u8]) {
        let state = self.write_back_expired();
        self.dirty.record_append(state);
        self.data.extend_from_slice(data);
    }

    /// Truncates the file to `len` bytes.
    pub(super) fn truncate(&mut self, len: u64) {
        let state = self.write_back_expired();
        let discarded = len..self.dirty.clean_len(state.len);
        if !discarded.is_empty() {
            self.dirty.record_journaled(state, [discarded], |range| {
                self.data[range.start as usize..range.end as usize].to_vec()
            });
        }
        self.data.truncate(len as usize);
    }

    pub(super) fn sync(&mut self) {
        self.dirty.sync();
    }

    pub(super) fn fail_sync(&mut self, random: &mut SeededRandom) {
        let state = self.write_back_expired();
        self.dirty.fail_sync(state.len, random);
    }

    pub(super) fn lose_power(&mut self, random: &mut SeededRandom) -> Vec<DiscardedKind> {
        let FileState { len, position, .. } = self.write_back_expired();
        let dirty = std::mem::take(&mut self.dirty);
        let edits = dirty.lose_power(CrashModel::Portable, len, position, random);
        for edit in &edits {
            edit.apply(&mut self.data);
        }
        discarded_contents(len, &edits)
    }

    /// Performs the background writeback that is due, and returns the file's state. The position is
    /// constant, because file contents are not ordered with directory operations.
    fn write_back_expired(&mut self) -> FileState {
        let now_ns = interpose::now_ns();
        self.dirty.write_back_expired(now_ns);
        FileState { len: self.data.len() as u64, now_ns, position: 0 }
    }
}
