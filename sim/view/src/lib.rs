//! A frozen view of a project's files.
//!
//! [`ProjectView`] reads each file and lists each directory at most once, and omits Squall's own
//! output from the listings. Planning, guests and fingerprints share one view, so all runs of a
//! command use the same files, even if they are edited in the meantime.
//!
//! Out of scope: deciding which paths a project may use, and mounting a [`Tree`] in a guest.

pub mod output;
mod tree;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use tree::{Entry, EntryKind, Tree, has_dependencies};

/// Maximum size of a file that is read. Large enough for source and configuration files.
pub const FILE_MAX_BYTES: u64 = 4 << 20;

/// Maximum number of entries of a [`Tree`], and of a directory that is searched for outputs.
const ENTRIES_MAX: usize = 5_000;

/// The files and directories that have been read. Clones share them.
#[derive(Clone, Default)]
pub struct ProjectView(Arc<Mutex<Cache>>);

/// All paths are canonical.
#[derive(Default)]
struct Cache {
    contents: BTreeMap<PathBuf, Arc<[u8]>>,
    listings: BTreeMap<PathBuf, Arc<[OsString]>>,
    trees: BTreeMap<PathBuf, Arc<Tree>>,
}

impl ProjectView {
    /// Returns the contents that a regular file had when it was first read. Squall's output can be
    /// read too.
    ///
    /// # Errors
    ///
    /// Also fails for other file types, and with [`io::ErrorKind::FileTooLarge`] if the file exceeds
    /// [`FILE_MAX_BYTES`].
    pub fn read(&self, file: &Path) -> io::Result<Arc<[u8]>> {
        let file = canonical(file);
        if let Some(contents) = self.cache().contents.get(&file) {
            return Ok(contents.clone());
        }
        let metadata = fs::metadata(&file)?;
        if metadata.is_dir() {
            return Err(io::ErrorKind::IsADirectory.into());
        } else if !metadata.is_file() {
            // Opening a pipe or a device could block indefinitely.
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"));
        } else if metadata.len() > FILE_MAX_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let contents = read_start(&file, FILE_MAX_BYTES + 1)?;
        if contents.len() as u64 > FILE_MAX_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        Ok(self.cache().contents.entry(file).or_insert(contents.into()).clone())
    }

    /// Returns the sorted names that a directory had when it was first listed, without those of
    /// Squall's output.
    ///
    /// # Errors
    ///
    /// Fails if the directory cannot be read.
    pub fn list(&self, directory: &Path) -> io::Result<Arc<[OsString]>> {
        let directory = canonical(directory);
        if let Some(names) = self.cache().listings.get(&directory) {
            return Ok(names.clone());
        }
        let mut entries: Vec<_> = fs::read_dir(&directory)?.collect::<io::Result<_>>()?;
        if entries.len() <= ENTRIES_MAX {
            entries.retain(|entry| !output::is_output(entry));
        }
        let mut names = Vec::from_iter(entries.iter().map(fs::DirEntry::file_name));
        names.sort();
        Ok(self.cache().listings.entry(directory).or_insert(names.into()).clone())
    }

    /// Returns a file or a directory tree as it was when it was first requested.
    pub fn tree(&self, root: &Path) -> Arc<Tree> {
        let root = canonical(root);
        if let Some(tree) = self.cache().trees.get(&root) {
            return tree.clone();
        }
        let tree = Arc::new(Tree::read(self, root.clone()));
        self.cache().trees.entry(root).or_insert(tree).clone()
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for ProjectView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProjectView").finish_non_exhaustive()
    }
}

/// Reads at most `limit_bytes` of a file's current contents.
///
/// # Errors
///
/// Fails if the file cannot be read.
pub fn read_start(file: &Path, limit_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(file)?.take(limit_bytes).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Resolves the symlinks in a path. If it does not exist, resolves those of its nearest ancestor.
fn canonical(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) => canonical(&Path::new(".").join(parent)).join(name),
        _ => path.to_owned(),
    })
}

#[cfg(test)]
mod tests;
