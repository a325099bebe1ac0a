//! Limits the concurrent runs of all tests that share a target directory to the number of cores.
//!
//! Each permit is a file lock, because nextest runs each test in its own process.

use std::fs::{self, File, TryLockError};
use std::num::NonZeroUsize;
use std::thread;
use std::time::Duration;

use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A permit for one concurrent run, released on drop. It has no file if none can be locked.
pub(crate) struct Permit(Option<File>);

impl Permit {
    /// Returns a permit for a test that has `held` others. Waits for one only if `held` is 0.
    #[allow(clippy::disallowed_methods, reason = "this is not part of a simulation")]
    pub(crate) fn acquire(held: usize) -> Option<Self> {
        let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        // Only the holder of this lock polls, so that a test with many seeds does not starve the others.
        let _queue = match open("queue") {
            Some(file) if held == 0 => Self(file.lock().is_ok().then_some(file)),
            file => Self::try_lock(file)?,
        };
        loop {
            let permit = (0..cores).find_map(|index| Self::try_lock(open(&index.to_string())));
            if permit.is_some() || held > 0 {
                return permit;
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Waits until no other test uses a real platform, because their published ports may be the same.
    pub(crate) fn acquire_platform() -> Self {
        Self(open("platform").filter(|file| file.lock().is_ok()))
    }

    /// Returns `None` if the file is locked.
    fn try_lock(file: Option<File>) -> Option<Self> {
        let is_locked =
            matches!(file.as_ref().map(File::try_lock), Some(Err(TryLockError::WouldBlock)));
        (!is_locked).then(|| Self(file))
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        // Closing the file does not release the lock while a forked child has a copy of the descriptor.
        drop(self.0.as_ref().map(File::unlock));
    }
}

fn open(name: &str) -> Option<File> {
    let directory = output::directory()?.join("cores");
    fs::create_dir_all(&directory).and_then(|()| File::create(directory.join(name))).ok()
}
