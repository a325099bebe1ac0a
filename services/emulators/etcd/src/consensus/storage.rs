//! Raft's `Storage`: an in-memory copy of the durable log entries.
//!
//! Out of scope: disk I/O (see `log`). Callers must sync entries before they append them here.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, StorageError};

pub(super) struct EntryStorage {
    /// The Raft state that was on disk at startup.
    initial: RaftState,
    /// Index and term of the entry that precedes the first retained one.
    pub(super) before: (u64, u64),
    entries: VecDeque<Entry>,
    /// The cached snapshot for followers that are too far behind.
    pub(super) cached_snapshot: Option<Snapshot>,
    wanted: AtomicBool,
}

impl EntryStorage {
    pub(super) fn new(
        before: (u64, u64),
        entries: Vec<Entry>,
        hard_state: HardState,
        conf_state: ConfState,
    ) -> Self {
        Self {
            initial: RaftState::new(hard_state, conf_state),
            before,
            entries: entries.into(),
            cached_snapshot: None,
            wanted: AtomicBool::new(false),
        }
    }

    /// Appends entries, overwriting existing ones from the first new index on.
    pub(super) fn append(&mut self, entries: Vec<Entry>) {
        if let Some(first) = entries.first() {
            let kept = first.index.saturating_sub(self.before.0 + 1);
            self.entries.truncate(kept as usize);
            self.entries.extend(entries);
        }
    }

    /// Discards all log entries because a snapshot was installed. `last` is the index and term of
    /// the snapshot's last entry.
    pub(super) fn replace(&mut self, last: (u64, u64)) {
        self.before = last;
        self.entries.clear();
        self.cached_snapshot = None;
    }

    /// Discards the entries up to and including `index`, which must exist.
    pub(super) fn compact(&mut self, index: u64) {
        if let Ok(term) = raft::Storage::term(self, index)
            && index > self.before.0
        {
            self.entries.drain(..(index - self.before.0) as usize);
            self.before = (index, term);
            self.cached_snapshot = None;
        }
    }

    /// Returns the entries after `index`.
    pub(super) fn after(&self, index: u64) -> Vec<Entry> {
        let entries = self.entries.iter().filter(|entry| entry.index > index);
        entries.cloned().collect()
    }

    /// Returns true if Raft requested an unavailable snapshot since the last call.
    pub(super) fn take_snapshot_request(&self) -> bool {
        self.wanted.swap(false, Ordering::Relaxed)
    }
}

impl raft::Storage for EntryStorage {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(self.initial.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low <= self.before.0 {
            return Err(Error::Store(StorageError::Compacted));
        }
        let (low, high) = (low - self.before.0 - 1, high - self.before.0 - 1);
        if high > self.entries.len() as u64 {
            return Err(Error::Store(StorageError::Unavailable));
        }
        let max = max_size.into().unwrap_or(raft::NO_LIMIT);
        let mut bytes = 0;
        let mut entries = Vec::new();
        for entry in self.entries.range(low as usize..high as usize) {
            bytes += (entry.data.len() + entry.context.len() + 24) as u64;
            if bytes > max && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index == self.before.0 {
            return Ok(self.before.1);
        }
        let at = index.checked_sub(self.before.0 + 1);
        let at = at.ok_or(Error::Store(StorageError::Compacted))?;
        let entry = self.entries.get(at as usize);
        let entry = entry.ok_or(Error::Store(StorageError::Unavailable))?;
        Ok(entry.term)
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.before.0 + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.before.0 + self.entries.len() as u64)
    }

    fn snapshot(&self, request_index: u64, _: u64) -> Result<Snapshot> {
        let fits = |image: &&Snapshot| {
            let index = image.get_metadata().index;
            index >= request_index && index >= self.before.0
        };
        match self.cached_snapshot.as_ref().filter(fits) {
            Some(image) => Ok(image.clone()),
            None => {
                self.wanted.store(true, Ordering::Relaxed);
                Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
            }
        }
    }
}
