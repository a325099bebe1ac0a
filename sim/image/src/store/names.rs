//! The store's entries for names that were pulled without an engine.

use std::io;

use super::{ImageStore, UnpackedImage, hex};
use crate::catalogue::digest;
use crate::name::ImageName;

impl ImageStore {
    /// Returns the image that was last pulled under this name.
    pub(crate) fn get_pulled(&self, name: &ImageName) -> io::Result<Option<UnpackedImage>> {
        self.get(&entry(name))
    }
}

#[cfg(feature = "registry")]
impl ImageStore {
    /// Takes the exclusive lock for pulling a name. Returns it with the download directory, which
    /// may have the files of an interrupted pull.
    pub(crate) fn begin_pull(
        &self,
        name: &ImageName,
    ) -> io::Result<(super::LockFile, std::path::PathBuf)> {
        let end = std::time::Instant::now() + super::LOCK_MAX;
        let lock = self.lock(&entry(name))?;
        while !lock.try_lock()? {
            super::wait_for_lock(end)?;
        }
        Ok((lock, self.entry_path(&entry(name), ".part")))
    }

    /// Atomically points a name to an image and removes the downloaded files. The caller must hold
    /// the lock from [`begin_pull`](Self::begin_pull).
    pub(crate) fn finish_pull(&self, name: &ImageName, image: &UnpackedImage) -> io::Result<()> {
        let directory = self.entry_path(&entry(name), ".part");
        super::remove(&directory)?;
        std::fs::create_dir(&directory)?;
        let link = directory.join("link");
        std::os::unix::fs::symlink(hex(&image.digest), &link)?;
        std::fs::rename(link, self.entry_path(&entry(name), ".is"))?;
        super::remove(&directory)
    }
}

fn entry(name: &ImageName) -> String {
    format!("name-{}", hex(&digest(name.qualified().as_bytes())))
}
