//! Caches the outcomes of baselines between commands. Only the user can read the entries.
//!
//! An outcome only guides the generation of faults, so a stale entry cannot cause a false verdict.

use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use squall_scenario::ScenarioPlan;
use tempfile::NamedTempFile;

use super::Outcome;
use crate::fingerprint;

/// Maximum number of entries. The oldest ones are removed.
const ENTRIES_MAX: usize = 200;

/// The location of the outcome of one plan.
pub(super) struct CacheEntry {
    directory: PathBuf,
    name: String,
}

impl CacheEntry {
    /// Returns `None` if the user has no cache directory, or if an input cannot be identified.
    pub(super) fn new(plan: &ScenarioPlan) -> Option<Self> {
        let directory = squall_image::cache_directory()?.join("baselines");
        Some(Self { directory, name: format!("{:032x}", fingerprint::digest(plan)?) })
    }

    pub(super) fn read(&self) -> Option<Outcome> {
        serde_json::from_slice(&fs::read(self.directory.join(&self.name)).ok()?).ok()
    }

    /// Replaces the entry atomically.
    pub(super) fn write(&self, outcome: &Outcome) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        let mut file = NamedTempFile::new_in(&self.directory)?;
        file.write_all(&serde_json::to_vec(outcome)?)?;
        file.persist(self.directory.join(&self.name))?;
        evict(&self.directory)
    }
}

fn evict(directory: &Path) -> io::Result<()> {
    let dated = |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()));
    let mut entries = Vec::from_iter(fs::read_dir(directory)?.flatten().filter_map(dated));
    entries.sort();
    // Another process may have removed an entry already.
    entries.iter().rev().skip(ENTRIES_MAX).for_each(|(_, path)| drop(fs::remove_file(path)));
    Ok(())
}
