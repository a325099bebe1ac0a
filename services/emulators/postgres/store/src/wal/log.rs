//! The write-ahead log: tracks the insert, write and flush LSNs, and the commits that wait for a
//! flush.
//!
//! Records are appended in memory, which takes no time. One task, [`WriteAheadLog::write`], writes
//! them to disk, with one append and one fsync for all pending records (group commit). After a
//! failed fsync the durable state is unknown, so the server exits, as PostgreSQL has done since
//! 2018.
//!
//! With `fsync = off`, written WAL is reported as flushed although it is not durable until Linux
//! writes it back after 30 s.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use squall_host::disk::Disk;
use squall_postgres_sql::value::lsn::Lsn;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::record::{HEADER_BYTES, InvalidRecord, WalEntry, WalRecord};
use super::segment::{WalSegment, WalSegments};
use crate::{lock, wall_us};

/// Age at which Linux writes back dirty pages (`dirty_expire_centisecs`).
const WRITE_BACK: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
#[error("could not {what} file \"{path}\": {source}")]
pub struct LogError {
    /// The failed operation: `write to`, `fsync`, `truncate` or `remove`.
    pub what: &'static str,
    pub path: String,
    pub source: io::Error,
}

pub struct WriteAheadLog {
    disk: Disk,
    directory: String,
    state: Mutex<State>,
    /// The flush LSN, up to which the WAL is reported as durable.
    flushed: watch::Sender<Lsn>,
    /// The value of the `fsync` parameter.
    syncs: AtomicBool,
    work: Notify,
    /// Lock held while WAL segment files are written or truncated.
    files: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    timeline: u32,
    segments: WalSegments,
    written: Lsn,
    /// The highest LSN for which a flush has been requested.
    wanted: Lsn,
    synced: Lsn,
    /// The time of the oldest unsynced write, and the files with unsynced writes.
    unsynced: Option<(Instant, Vec<String>)>,
}

impl WriteAheadLog {
    /// Creates an empty WAL whose segment files are in `directory`.
    pub fn new(disk: Disk, directory: String) -> Self {
        Self {
            disk,
            directory,
            state: Mutex::default(),
            flushed: watch::Sender::default(),
            syncs: AtomicBool::new(true),
            work: Notify::new(),
            files: tokio::sync::Mutex::default(),
        }
    }

    /// Resumes from `segments`, which must all be durable. The next record starts a new segment.
    pub fn resume(&self, timeline: u32, segments: WalSegments, at: Lsn) {
        let mut state = lock(&self.state);
        *state = State { timeline, segments, written: at, wanted: at, synced: at, unsynced: None };
        state.begin_file(at);
        drop(state);
        self.flushed.send_replace(at);
    }

    /// Applies the `fsync` parameter.
    pub fn set_syncs(&self, syncs: bool) {
        self.syncs.store(syncs, Ordering::Relaxed);
    }

    pub fn directory(&self) -> &str {
        &self.directory
    }

    pub fn timeline(&self) -> u32 {
        lock(&self.state).timeline
    }

    /// Returns the LSN after the last record (`pg_current_wal_insert_lsn`).
    pub fn inserted(&self) -> Lsn {
        lock(&self.state).segments.end()
    }

    /// Returns the LSN up to which the WAL has been written to files (`pg_current_wal_lsn`).
    pub fn written(&self) -> Lsn {
        lock(&self.state).written
    }

    /// Returns the LSN up to which the WAL is durable (`pg_current_wal_flush_lsn`).
    pub fn flushed(&self) -> Lsn {
        *self.flushed.borrow()
    }

    /// Returns a receiver that is notified when the flush LSN changes.
    pub fn watch(&self) -> watch::Receiver<Lsn> {
        self.flushed.subscribe()
    }

    /// Returns the name of the segment file that contains, or would contain, an LSN.
    pub fn file_at(&self, place: Lsn) -> String {
        let state = lock(&self.state);
        match state.segments.at(place) {
            Some(segment) => segment.file_name(),
            None => super::segment::file_name(state.timeline, place),
        }
    }

    /// Appends a record and returns its end LSN. The record is not durable until
    /// [`WriteAheadLog::flush`].
    pub fn append(&self, entry: WalEntry) -> Lsn {
        let mut state = lock(&self.state);
        let record = WalRecord {
            lsn: state.segments.end(),
            durable: state.synced,
            time_us: wall_us(),
            entry,
        };
        state.push(&record.encode());
        let end = state.segments.end();
        drop(state);
        self.work.notify_one();
        end
    }

    /// Appends WAL received from a primary. Returns false if `at` is not the current end of the
    /// WAL.
    pub fn receive(&self, at: Lsn, bytes: &[u8]) -> bool {
        let mut state = lock(&self.state);
        if state.segments.end() != at {
            return false;
        }
        state.push(bytes);
        state.wanted = state.segments.end();
        drop(state);
        self.work.notify_one();
        true
    }

    /// Returns at most `most` bytes of flushed WAL between `from` and `to`, or `None` if that WAL
    /// has been removed.
    pub fn read(&self, from: Lsn, to: Lsn, most: usize) -> Option<Vec<u8>> {
        let state = lock(&self.state);
        (from >= state.segments.start())
            .then(|| state.segments.copy(from, to.min(self.flushed()), most))
    }

    /// Returns the flushed record at an LSN, and its end LSN.
    pub fn record(&self, at: Lsn) -> Result<(WalRecord, Lsn), InvalidRecord> {
        let state = lock(&self.state);
        let limit = self.flushed();
        // On a standby, a record can span two segments.
        let head = state.segments.copy(at, limit, HEADER_BYTES);
        let length = head.get(..4).map_or(0, |mut length| length.get_u32_le());
        let bytes = state.segments.copy(at, limit, (length as usize).max(HEADER_BYTES));
        WalRecord::decode(&bytes, at).map(|(record, length)| (record, at.plus(length)))
    }

    /// Waits until the WAL is durable up to `place`. Never returns if the server fails first.
    pub async fn flush(&self, place: Lsn) {
        let mut flushed = self.flushed.subscribe();
        if *flushed.borrow() >= place {
            return;
        }
        {
            let mut state = lock(&self.state);
            state.wanted = state.wanted.max(place);
        }
        self.work.notify_one();
        if flushed.wait_for(|flushed| *flushed >= place).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Starts a new segment for subsequent records.
    pub fn rotate(&self) {
        let mut state = lock(&self.state);
        let at = state.segments.end();
        state.begin_file(at);
    }

    /// Runs the WAL writer until an I/O error occurs. Flushes immediately on request, and otherwise
    /// within `delay` (`wal_writer_delay`).
    pub async fn write(&self, delay: Duration) -> LogError {
        loop {
            let (wanted, inserted) = {
                let state = lock(&self.state);
                (state.wanted, state.segments.end())
            };
            let flushed = self.flushed();
            if inserted <= flushed {
                if !self.idle().await {
                    continue; // recheck: the new records may not need an immediate flush
                }
            } else if wanted <= flushed {
                let wait = tokio::time::timeout(delay, self.flush_requested()).await;
                tracing::trace!(requested = wait.is_ok(), "flushing WAL");
            }
            if let Err(error) = self.flush_now().await {
                return error;
            }
        }
    }

    /// Waits until the WAL writer has work. Returns true if unsynced writes are old enough for
    /// simulated kernel writeback, or false if a record was appended.
    async fn idle(&self) -> bool {
        let since = lock(&self.state).unsynced.as_ref().map(|(since, _)| *since);
        match since {
            None => {
                self.work.notified().await;
                false
            }
            Some(since) => {
                let work = self.work.notified();
                tokio::time::timeout_at(since + WRITE_BACK, work).await.is_err()
            }
        }
    }

    async fn flush_requested(&self) {
        loop {
            self.work.notified().await;
            if lock(&self.state).wanted > self.flushed() {
                return;
            }
        }
    }

    async fn flush_now(&self) -> Result<(), LogError> {
        let _files = self.files.lock().await;
        let (pieces, end) = lock(&self.state).unwritten();
        for (name, bytes) in pieces {
            let path = self.path(&name);
            let done = self.disk.append(&path, bytes).await;
            done.map_err(|source| LogError::new("write to", &path, source))?;
            lock(&self.state).note_unsynced(path);
        }
        let unsynced = {
            let mut state = lock(&self.state);
            state.written = end;
            let is_due = |since: &Instant| since.elapsed() >= WRITE_BACK;
            let syncs = self.syncs.load(Ordering::Relaxed);
            state.unsynced.take_if(|(since, _)| syncs || is_due(since))
        };
        for path in unsynced.iter().flat_map(|(_, paths)| paths) {
            let done = self.disk.sync(path).await;
            done.map_err(|source| LogError::new("fsync", path, source))?;
            lock(&self.state).synced = end;
        }
        self.flushed.send_if_modified(|flushed| {
            let is_more = *flushed < end;
            *flushed = end;
            is_more
        });
        Ok(())
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.directory)
    }

    /// Truncates the WAL at `place`, in memory and on disk, and continues on `timeline`.
    pub async fn switch(&self, place: Lsn, timeline: u32) -> Result<(), LogError> {
        let _files = self.files.lock().await;
        let (gone, shorter) = {
            let mut state = lock(&self.state);
            let cut = state.segments.cut(place);
            state.timeline = timeline;
            state.written = state.written.min(place);
            state.wanted = state.wanted.min(place);
            state.synced = state.synced.min(place);
            state.begin_file(place);
            cut
        };
        self.flushed.send_modify(|flushed| *flushed = (*flushed).min(place));
        for name in &gone {
            self.remove_file(name).await?;
        }
        if let Some((name, length)) = shorter {
            let path = self.path(&name);
            // Truncate the file only if the discarded bytes were written.
            let there = self.disk.read(&path).await.map_or(0, |b| b.len() as u64);
            if there > length {
                let done = self.disk.truncate(&path, length).await;
                done.map_err(|source| LogError::new("truncate", &path, source))?;
                let done = self.disk.sync(&path).await;
                done.map_err(|source| LogError::new("fsync", &path, source))?;
            }
        }
        Ok(())
    }

    /// Removes the segments that end at or before `place`. Returns their number.
    pub async fn remove_before(&self, place: Lsn) -> Result<usize, LogError> {
        let _files = self.files.lock().await;
        let gone = {
            let mut state = lock(&self.state);
            let limit = place.min(self.flushed());
            let count = state.segments.0.windows(2).take_while(|w| w[1].start <= limit);
            let count = count.count();
            state.segments.0.drain(..count).collect::<Vec<_>>()
        };
        for segment in &gone {
            self.remove_file(&segment.file_name()).await?;
        }
        Ok(gone.len())
    }

    async fn remove_file(&self, name: &str) -> Result<(), LogError> {
        let path = self.path(name);
        if let Some((_, paths)) = &mut lock(&self.state).unsynced {
            paths.retain(|unsynced| *unsynced != path);
        }
        match self.disk.remove(&path).await {
            // The segment was started but never written.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done.map_err(|source| LogError::new("remove", &path, source)),
        }
    }
}

impl LogError {
    pub fn new(what: &'static str, path: &str, source: io::Error) -> Self {
        let path = path.to_owned();
        Self { what, path, source }
    }
}

impl State {
    fn begin_file(&mut self, at: Lsn) {
        let timeline = self.timeline;
        let fresh = |s: &WalSegment| s.bytes.is_empty() && s.start == at;
        if self.segments.0.last().is_some_and(fresh) {
            self.segments.0.pop();
        }
        self.segments.0.push(WalSegment { timeline, start: at, bytes: Vec::new() });
    }

    fn push(&mut self, bytes: &[u8]) {
        if let Some(segment) = self.segments.0.last_mut() {
            segment.bytes.extend_from_slice(bytes);
        }
    }

    fn note_unsynced(&mut self, path: String) {
        let (_, paths) = self.unsynced.get_or_insert_with(|| (Instant::now(), Vec::new()));
        if !paths.contains(&path) {
            paths.push(path);
        }
    }

    /// Returns the unwritten bytes by segment file, and their end LSN.
    fn unwritten(&self) -> (Vec<(String, Bytes)>, Lsn) {
        let pieces = self.segments.0.iter().filter_map(|segment| {
            let from = self.written.max(segment.start).since(segment.start) as usize;
            let bytes = segment.bytes.get(from..).filter(|bytes| !bytes.is_empty())?;
            Some((segment.file_name(), Bytes::copy_from_slice(bytes)))
        });
        (pieces.collect(), self.segments.end())
    }
}
