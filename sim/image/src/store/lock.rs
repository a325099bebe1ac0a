//! The advisory lock of a store entry.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::time::SystemTime;

/// An open lock file. Dropping it releases its lock.
///
/// Closing the file is not sufficient: `flock` locks belong to the open file description, which a
/// child that another thread has forked shares until it calls `execve`.
#[derive(Debug)]
pub(crate) struct LockFile {
    pub(super) file: File,
    /// The process that opened the file. A forked child must not release its parent's lock.
    owner_pid: u32,
}

impl LockFile {
    /// Opens or creates the file, without locking it.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file =
            File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        Ok(Self { file, owner_pid: std::process::id() })
    }

    /// Takes the exclusive lock. Returns false if that would block.
    pub(super) fn try_lock(&self) -> io::Result<bool> {
        is_locked(self.file.try_lock())
    }

    /// Takes a shared lock. Returns false if that would block.
    pub(super) fn try_lock_shared(&self) -> io::Result<bool> {
        is_locked(self.file.try_lock_shared())
    }

    pub(super) fn set_modified(&self, time: SystemTime) -> io::Result<()> {
        self.file.set_modified(time)
    }
}

impl Drop for LockFile {
    fn drop(&mut self) {
        if self.owner_pid == std::process::id() {
            // If this fails, the lock is released when the last descriptor is closed.
            drop(self.file.unlock());
        }
    }
}

fn is_locked(tried: Result<(), TryLockError>) -> io::Result<bool> {
    match tried {
        Ok(()) => Ok(true),
        Err(TryLockError::WouldBlock) => Ok(false),
        Err(TryLockError::Error(error)) => Err(error),
    }
}
