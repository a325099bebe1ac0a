//! Caches rendered charts, so that every run of a chart gets the same generated passwords and
//! certificates. Only the user can read the entries.

use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};
use tempfile::NamedTempFile;

/// Maximum number of entries. The oldest ones are removed.
const ENTRIES_MAX: usize = 200;

/// The output of `helm template`.
pub(super) struct Rendering {
    /// The templates whose output varies, separated by commas.
    pub(super) random_templates: String,
    pub(super) text: String,
}

/// A hash of the inputs of a rendering.
pub(super) struct CacheKey(String);

impl CacheKey {
    pub(super) fn new<'a>(inputs: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut hasher = Sha256::new();
        for input in inputs {
            hasher.update(input.len().to_le_bytes());
            hasher.update(input);
        }
        Self(hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

pub(super) fn get(key: &CacheKey) -> Option<Rendering> {
    let entry = fs::read_to_string(directory()?.join(&key.0)).ok()?;
    let (random_templates, text) = entry.split_once('\n')?;
    Some(Rendering { random_templates: random_templates.to_owned(), text: text.to_owned() })
}

/// Returns the entry for `key`, after inserting `rendering` if there is none. Concurrent processes
/// get the same entry.
pub(super) fn get_or_insert(key: &CacheKey, rendering: &Rendering) -> io::Result<Rendering> {
    let directory = directory().ok_or_else(|| io::Error::other("there is no home directory"))?;
    DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
    let mut file = NamedTempFile::new_in(&directory)?;
    write!(file, "{}\n{}", rendering.random_templates, rendering.text)?;
    let inserted = file.persist_noclobber(directory.join(&key.0));
    let inserted = inserted.map(drop).map_err(|error| error.error);
    let entry = get(key);
    evict(&directory);
    entry.ok_or_else(|| inserted.err().unwrap_or_else(|| io::ErrorKind::NotFound.into()))
}

fn evict(directory: &Path) {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let dated = |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()));
    let mut entries: Vec<_> = entries.filter_map(dated).collect();
    entries.sort();
    // Another process may have removed an entry already.
    entries.iter().rev().skip(ENTRIES_MAX).for_each(|(_, path)| drop(fs::remove_file(path)));
}

fn directory() -> Option<PathBuf> {
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = cache.filter(|directory| directory.is_absolute());
    Some(cache.or_else(|| Some(std::env::home_dir()?.join(".cache")))?.join("squall/charts"))
}
