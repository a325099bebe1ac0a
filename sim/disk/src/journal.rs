//! The metadata journal. A power loss discards a suffix of it, because ext4 and XFS commit their
//! journals in order.

use std::collections::VecDeque;

use squall_fault::SeededRandom;

use crate::{CrashModel, random_prefix_len};

/// The uncommitted entries of a journal, oldest first.
#[derive(Debug)]
pub struct MetadataJournal<T> {
    model: CrashModel,
    /// Each entry with the time at which it was appended.
    entries: VecDeque<(u64, T)>,
}

impl<T> MetadataJournal<T> {
    /// Creates an empty journal.
    pub fn new(model: CrashModel) -> Self {
        Self { model, entries: VecDeque::new() }
    }

    /// Appends an entry.
    pub fn push(&mut self, now_ns: u64, entry: T) {
        self.entries.push_back((now_ns, entry));
    }

    /// Returns the uncommitted entries.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = &T> + ExactSizeIterator {
        self.entries.iter().map(|(_, entry)| entry)
    }

    /// Returns the number of uncommitted entries.
    pub(crate) fn count(&self) -> usize {
        self.entries.len()
    }

    /// Removes the entries for which `is_kept` returns false.
    pub fn retain(&mut self, mut is_kept: impl FnMut(&T) -> bool) {
        self.entries.retain(|(_, entry)| is_kept(entry));
    }

    /// Removes and returns the `count` oldest entries.
    pub fn take_oldest(&mut self, count: usize) -> impl Iterator<Item = T> {
        self.entries.drain(..count).map(|(_, entry)| entry)
    }

    /// Returns how many entries the periodic commit has made durable by `now_ns`.
    pub(crate) fn expired_count(&self, now_ns: u64) -> usize {
        let interval_ns = self.model.commit_interval_ns();
        self.entries.iter().take_while(|(at_ns, _)| at_ns + interval_ns <= now_ns).count()
    }

    /// Chooses how many entries survive a power loss at `now_ns`.
    pub fn surviving_count(&self, now_ns: u64, random: &mut SeededRandom) -> usize {
        let expired = self.expired_count(now_ns);
        expired + random_prefix_len(random, (self.entries.len() - expired) as u64) as usize
    }
}
