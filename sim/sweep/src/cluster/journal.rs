//! The local state of a cluster sweep, from which the same command resumes it.
//!
//! Each command has a private directory. `job.json` identifies the Job and the project's files.
//! `results.jsonl` has the workers' results as they were received, and is locked while a client runs.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::protocol::{EndedRun, Response};

const JOB: &str = "job.json";
const RESULTS: &str = "results.jsonl";

/// The Job that a command created.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct JobRecord {
    pub(super) context: String,
    pub(super) name: String,
    /// The creation time on the local clock, in Unix seconds.
    pub(super) created_s: u64,
    /// The [stamp](super::payload::Payload::stamp) of the Job's payload.
    pub(super) stamp: u64,
}

pub(super) struct Journal {
    directory: PathBuf,
    results: File,
    /// The offset and length of each result that an earlier client received, by run number.
    saved: BTreeMap<u128, (u64, usize)>,
}

impl Journal {
    /// Opens the journal of this process's command line and working directory.
    pub(super) fn open_for_command(context: &str) -> Result<Self, String> {
        let command = (Vec::from_iter(std::env::args_os().skip(1)), std::env::current_dir().ok());
        let key = xxh3_64(format!("{context} {command:?}").as_bytes());
        let directory = base_directory().join(format!("{key:016x}"));
        let opened = Self::open(&directory).and_then(|journal| {
            journal.map(|mut journal| journal.index().map(|()| journal)).transpose()
        });
        let opened = opened.map_err(|error| format!("{}: {error}", directory.display()))?;
        opened.ok_or_else(|| "the same sweep is already running in another process".to_owned())
    }

    /// Returns the journals of all clients that have exited.
    pub(super) fn abandoned() -> impl Iterator<Item = Self> {
        Self::abandoned_in(base_directory())
    }

    fn abandoned_in(base: PathBuf) -> impl Iterator<Item = Self> {
        let paths = fs::read_dir(base).into_iter().flatten().flatten().map(|entry| entry.path());
        // Opening any other directory would make it a journal, which `squall clean` removes.
        let journals = paths.filter(|path| path.join(RESULTS).is_file());
        journals.filter_map(|path| Self::open(&path).ok().flatten())
    }

    /// Returns `None` if another process has the journal open.
    fn open(directory: &Path) -> io::Result<Option<Self>> {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let path = directory.join(RESULTS);
        let results = File::options().read(true).append(true).create(true).open(path)?;
        match results.try_lock() {
            Ok(()) => {
                Ok(Some(Self { directory: directory.into(), results, saved: BTreeMap::new() }))
            }
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// Indexes the saved results, and discards everything from the first incomplete one.
    fn index(&mut self) -> io::Result<()> {
        let mut input = BufReader::new(&self.results);
        let mut line = Vec::new();
        let mut offset = 0;
        while input.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            let parsed = serde_json::from_slice::<Response<serde::de::IgnoredAny>>(&line);
            let Ok(Response::Ended(ended)) = parsed else { break };
            self.saved.insert(ended.number, (offset, line.len()));
            offset += line.len() as u64;
            line.clear();
        }
        self.results.set_len(offset)
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(super) fn job(&self) -> Option<JobRecord> {
        serde_json::from_slice(&fs::read(self.directory.join(JOB)).ok()?).ok()
    }

    /// Records the Job. Discards the saved results unless they are from the same payload.
    pub(super) fn set_job(&mut self, job: &JobRecord) -> io::Result<()> {
        if self.job().is_none_or(|old| old.stamp != job.stamp) {
            self.saved.clear();
            self.results.set_len(0)?;
        }
        fs::write(self.directory.join(JOB), serde_json::to_vec(job)?)
    }

    /// Returns the number of results that [`Self::take`] can return.
    pub(super) fn saved_count(&self) -> usize {
        self.saved.len()
    }

    /// Returns a run's result if an earlier client received it.
    pub(super) fn take(&mut self, number: u128) -> Option<EndedRun> {
        let (offset, length) = self.saved.remove(&number)?;
        let mut line = vec![0; length];
        self.results.read_exact_at(&mut line, offset).ok()?;
        match serde_json::from_slice(&line) {
            Ok(Response::Ended(ended)) => Some(ended),
            _ => None,
        }
    }

    /// Saves the line of a [`Response::Ended`].
    pub(super) fn append(&mut self, line: &[u8]) -> io::Result<()> {
        self.results.write_all(line)
    }

    /// Removes the directory. If that fails, `squall clean` tries again.
    pub(super) fn remove(&self) {
        drop(fs::remove_dir_all(&self.directory));
    }

    pub(super) fn remove_if_empty(&self) {
        if self.results.metadata().is_ok_and(|file| file.len() == 0) {
            self.remove();
        }
    }
}

/// Returns `squall/sweeps` in the user's state directory.
fn base_directory() -> PathBuf {
    let state = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|it| it.is_absolute());
    let state = state.or_else(|| Some(std::env::home_dir()?.join(".local/state")));
    state.unwrap_or_else(|| ".squall".into()).join("squall/sweeps")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use squall_testbed::child::{ChildFailure, ChildOutcome};

    use super::super::protocol::send;
    use super::*;

    fn line(number: u128) -> Vec<u8> {
        let outcome = ChildOutcome::Failed(ChildFailure::Exited(1), format!("run {number}"));
        let ended: Response = Response::Ended(EndedRun { number, wall: Duration::ZERO, outcome });
        let mut line = Vec::new();
        send(&mut line, &ended).unwrap();
        line
    }

    #[test]
    fn directory_without_results_is_not_an_abandoned_journal() {
        let base = tempfile::tempdir().unwrap();
        fs::create_dir(base.path().join("notes")).unwrap();
        drop(open(&base.path().join("sweep"), 1));
        let found = Journal::abandoned_in(base.path().to_owned()).map(|it| it.directory);
        assert_eq!(Vec::from_iter(found), [base.path().join("sweep")]);
    }

    fn open(directory: &Path, stamp: u64) -> Journal {
        let mut journal = Journal::open(directory).unwrap().unwrap();
        journal.index().unwrap();
        let job = JobRecord { context: "c".into(), name: "n".into(), created_s: 0, stamp };
        journal.set_job(&job).unwrap();
        journal
    }

    /// Closes a journal, although a process that another test has forked may share its lock.
    fn close(journal: Journal) {
        journal.results.unlock().unwrap();
    }

    #[test]
    fn complete_results_survive_a_killed_client() {
        let directory = tempfile::tempdir().unwrap();
        let mut journal = open(directory.path(), 1);
        assert!(Journal::open(directory.path()).unwrap().is_none(), "it is locked");
        journal.append(&[line(7), line(1 << 100), line(2)[..20].to_vec()].concat()).unwrap();
        close(journal);
        let mut journal = open(directory.path(), 1);
        assert!(journal.take(2).is_none());
        journal.append(&line(2)).unwrap();
        close(journal);
        let mut journal = open(directory.path(), 1);
        for number in [2, 7, 1 << 100] {
            let ChildOutcome::Failed(_, output) = journal.take(number).unwrap().outcome else {
                panic!("it has no value")
            };
            assert_eq!(output, format!("run {number}"));
        }
    }

    #[test]
    fn results_of_other_files_are_discarded() {
        let directory = tempfile::tempdir().unwrap();
        let mut journal = open(directory.path(), 1);
        journal.append(&line(0)).unwrap();
        close(journal);
        close(open(directory.path(), 2));
        assert!(open(directory.path(), 2).take(0).is_none());
    }
}
