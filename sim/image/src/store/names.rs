//! The store's entries for names that are built, or pulled without an engine.

use std::io;
use std::path::PathBuf;
use std::time::Instant;

use super::{ImageStore, LOCK_MAX, LockFile, UnpackedImage, hex, remove, wait_for_lock};
use crate::catalogue::digest;
use crate::name::ImageName;

/// The start of the name of such an entry.
pub(super) const PREFIX: &str = "name-";

impl ImageStore {
    /// Returns the image that was last pulled under this name.
    pub(crate) fn get_pulled(&self, name: &ImageName) -> io::Result<Option<UnpackedImage>> {
        self.get(&entry(name))
    }

    /// Takes the exclusive lock of a name, unless that would block.
    pub(crate) fn try_lock_name(&self, name: &ImageName) -> io::Result<Option<LockFile>> {
        let lock = self.lock(&entry(name))?;
        Ok(lock.try_lock()?.then_some(lock))
    }

    /// Takes the exclusive lock of a name. Returns it with the download directory, which may have the
    /// files of an interrupted pull.
    pub(crate) fn begin_pull(&self, name: &ImageName) -> io::Result<(LockFile, PathBuf)> {
        let end = Instant::now() + LOCK_MAX;
        loop {
            match self.try_lock_name(name)? {
                Some(lock) => return Ok((lock, self.entry_path(&entry(name), ".part"))),
                None => wait_for_lock(end)?,
            }
        }
    }

    /// Like [`begin_pull`](Self::begin_pull), but the directory is empty and its path is absolute.
    pub(crate) fn begin_build(&self, name: &ImageName) -> io::Result<(LockFile, PathBuf)> {
        let (lock, directory) = self.begin_pull(name)?;
        remove(&directory)?;
        std::fs::create_dir(&directory)?;
        Ok((lock, directory.canonicalize()?))
    }
}

#[cfg(feature = "registry")]
impl ImageStore {
    /// Atomically points a name to an image and removes the downloaded files. The caller must hold
    /// the lock from [`begin_pull`](Self::begin_pull).
    pub(crate) fn finish_pull(&self, name: &ImageName, image: &UnpackedImage) -> io::Result<()> {
        let directory = self.entry_path(&entry(name), ".part");
        remove(&directory)?;
        std::fs::create_dir(&directory)?;
        let link = directory.join("link");
        std::os::unix::fs::symlink(hex(&image.digest), &link)?;
        std::fs::rename(link, self.entry_path(&entry(name), ".is"))?;
        remove(&directory)
    }
}

fn entry(name: &ImageName) -> String {
    format!("{PREFIX}{}", hex(&digest(name.qualified().as_bytes())))
}
