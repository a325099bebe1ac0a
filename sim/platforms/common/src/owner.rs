//! The unique name of a run. It labels every resource that the run creates, and a lock on its
//! directory shows that the run is alive. A marker file distinguishes that directory from a user's
//! directory with a similar name.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{DirBuilder, File, TryLockError};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, fs, io};

/// The label on every resource that a run creates. Its value is the [`RunOwner`].
pub const LABEL: &str = "dev.squall.run";

/// The prefix of a run's directory name. The [`RunOwner`] follows it.
const DIRECTORY: &str = "squall-run-";

/// The file in a run's directory that contains the [`RunOwner`].
const MARKER: &str = ".squall-run";

/// A name that identifies a run across machines.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunOwner(String);

impl RunOwner {
    pub fn generate() -> Self {
        // `RandomState` is seeded by the operating system.
        let random = RandomState::new().build_hasher().finish();
        Self(format!("{:08x}", random >> 32))
    }

    /// Returns the run's temporary directory.
    pub fn directory(&self) -> PathBuf {
        std::env::temp_dir().join(format!("{DIRECTORY}{self}"))
    }

    /// Creates the run's directory. It stays locked while the returned file is open.
    pub fn make_directory(&self) -> io::Result<File> {
        let directory = self.directory();
        // Lock the directory before it gets its final name, or a concurrent cleanup could remove
        // it.
        let temporary = directory.with_extension("new");
        // Owner only, because the files contain passwords.
        DirBuilder::new().mode(0o700).create(&temporary)?;
        let lock = File::open(&temporary)?;
        lock.lock()?;
        fs::write(temporary.join(MARKER), &self.0)?;
        fs::rename(temporary, directory)?;
        Ok(lock)
    }

    /// Returns true if the run's directory exists and has the run's marker.
    fn has_directory(&self) -> bool {
        let directory = self.directory();
        let marker = directory.join(MARKER);
        // Opening a FIFO would block.
        !directory.is_symlink()
            && marker.is_file()
            && fs::read(marker).is_ok_and(|name| name == self.0.as_bytes())
    }

    /// Returns the names in the run's directory except the marker, or none if it lacks the marker.
    pub fn entries(&self) -> io::Result<Vec<OsString>> {
        if !self.has_directory() {
            return Ok(Vec::new());
        }
        let names = fs::read_dir(self.directory())?.map(|entry| Ok(entry?.file_name()));
        names.filter(|name| !name.as_ref().is_ok_and(|name| name == MARKER)).collect()
    }

    /// Removes the run's directory, if it exists and has the marker.
    pub fn remove_directory(&self) -> io::Result<()> {
        if !self.has_directory() {
            return Ok(());
        }
        // The marker is removed last, so that a cleanup that fails can be repeated.
        for name in self.entries()? {
            let path = self.directory().join(name);
            let is_directory = path.symlink_metadata()?.is_dir();
            if is_directory { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
        }
        fs::remove_dir_all(self.directory())
    }

    /// Returns true if the run is still active. `seen` lists the runs with a recent heartbeat.
    pub fn is_alive(&self, seen: &BTreeSet<Self>) -> bool {
        match File::open(self.directory()) {
            Ok(directory) => matches!(directory.try_lock(), Err(TryLockError::WouldBlock)),
            Err(_) => seen.contains(self), // it runs on another machine, or as another user
        }
    }

    /// Returns the runs that have a marked directory owned by the current user.
    pub fn with_directories() -> impl Iterator<Item = Self> {
        let user = rustix::process::geteuid();
        let entries = fs::read_dir(std::env::temp_dir()).into_iter().flatten();
        entries.flatten().filter_map(move |entry| {
            let is_owned = user.is_root() || entry.metadata().ok()?.uid() == user.as_raw();
            let name = entry.file_name();
            let owner: Self = name.to_str()?.strip_prefix(DIRECTORY)?.parse().ok()?;
            (is_owned && owner.has_directory()).then_some(owner)
        })
    }
}

impl fmt::Display for RunOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for RunOwner {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
        let is_name = !text.is_empty() && text.chars().all(is_allowed);
        is_name.then(|| Self(text.to_owned())).ok_or(())
    }
}

/// The result of cleaning up resources with Squall's label.
#[derive(Debug, Default)]
pub struct CleanupReport {
    pub removed: Vec<String>,
    /// Runs that were skipped because they are active, or were killed too recently to be detected
    /// as dead.
    pub spared: BTreeSet<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_counts_as_alive_while_it_holds_its_lock_or_sends_heartbeats() {
        let here = RunOwner::generate();
        let none = BTreeSet::new();
        assert_eq!(here.to_string().parse(), Ok(here.clone()));
        let lock = here.make_directory().unwrap();
        assert!(here.is_alive(&none));
        drop(lock);
        let seen = BTreeSet::from([here.clone()]);
        assert!(!here.is_alive(&seen), "the run was killed after its last heartbeat");
        here.remove_directory().unwrap();
        assert!(here.is_alive(&seen) && !here.is_alive(&none));
    }

    #[test]
    fn only_directories_that_a_run_has_marked_are_removed() {
        let is_listed = |owner: &RunOwner| RunOwner::with_directories().any(|it| it == *owner);
        let run = RunOwner::generate();
        let _lock = run.make_directory().unwrap();
        fs::create_dir(run.directory().join("data")).unwrap();
        assert!(is_listed(&run));

        let [plain, copied, linked] = [(); 3].map(|()| RunOwner::generate());
        fs::create_dir(plain.directory()).unwrap();
        fs::create_dir(copied.directory()).unwrap();
        fs::copy(run.directory().join(MARKER), copied.directory().join(MARKER)).unwrap();
        std::os::unix::fs::symlink(run.directory(), linked.directory()).unwrap();
        for other in [plain, copied, linked] {
            assert!(!is_listed(&other));
            other.remove_directory().unwrap();
            fs::remove_dir_all(other.directory()).expect("it still exists");
        }

        run.remove_directory().unwrap();
        assert!(!run.directory().exists());
    }
}
