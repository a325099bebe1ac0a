//! A hash of a plan's inputs that is long enough for a cache key. It must not be published.
//!
//! In addition to the fingerprint, it has the full hashes of the files, and the change times of
//! what is too large to hash.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::hash::Hash;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use squall_scenario::ScenarioPlan;
use squall_scenario::file::write::write;
use xxhash_rust::xxh3::Xxh3;

/// Maximum number of entries whose change times are read.
const ENTRIES_MAX: usize = 200_000;

/// What the short hashes of a fingerprint omit.
#[derive(Default)]
pub(super) struct FileDetails {
    /// The full hashes of the files and symlinks, and the modes of the files.
    pub(super) hashes: Vec<u64>,
    /// The files and directories outside the view.
    pub(super) live: BTreeSet<PathBuf>,
    pub(super) has_installed_programs: bool,
}

/// A hash of all that a fingerprint covers.
pub(crate) struct InputDigest {
    pub(crate) hash: u128,
    /// An installed program can read any part of its installation, which the hash does not cover.
    has_installed_programs: bool,
}

impl InputDigest {
    /// Returns `None` if the inputs are too many or cannot be read.
    pub(crate) fn new(plan: &ScenarioPlan) -> Option<Self> {
        let (fingerprint, details) = super::collect(plan, "");
        let mut hasher = Xxh3::new();
        // The version is the same for all builds of a commit.
        hash_identity(&fs::metadata("/proc/self/exe").ok()?, &mut hasher);
        Path::new(".").join(&plan.inputs.directory).canonicalize().ok()?.hash(&mut hasher);
        (fingerprint, details.hashes).hash(&mut hasher);
        (&plan.inputs.rendered, &plan.permissions.paths).hash(&mut hasher);
        for name in &plan.permissions.variables {
            (name, std::env::var_os(name)).hash(&mut hasher);
        }
        hash_trees(details.live.into_iter().collect(), &mut hasher)?;
        Some(Self {
            hash: hasher.digest128(),
            has_installed_programs: details.has_installed_programs,
        })
    }
}

/// Returns a hash of a plan's inputs and scenario, or `None` if it would not cover all inputs.
pub fn digest(plan: &ScenarioPlan) -> Option<u128> {
    let inputs = InputDigest::new(plan).filter(|inputs| !inputs.has_installed_programs)?;
    let mut hasher = Xxh3::new();
    // The options of the command have been applied to the scenario.
    (inputs.hash, write(&plan.scenario, "")).hash(&mut hasher);
    Some(hasher.digest128())
}

/// Hashes the identities of each tree's entries.
fn hash_trees(mut pending: Vec<PathBuf>, hasher: &mut Xxh3) -> Option<()> {
    let executable = std::env::current_exe().ok()?;
    for _ in 0..ENTRIES_MAX {
        let Some(path) = pending.pop() else { return Some(()) };
        let Ok(metadata) = path.symlink_metadata() else { continue };
        // A Rust test writes to the target directory of its package. The fingerprint has its programs.
        if metadata.is_dir()
            && path.join("CACHEDIR.TAG").exists()
            && path.canonicalize().is_ok_and(|it| executable.starts_with(it))
        {
            continue;
        }
        path.hash(hasher);
        hash_identity(&metadata, hasher);
        if metadata.is_dir() {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            pending.extend(BTreeSet::from_iter(entries.map(|entry| entry.path())));
        }
    }
    None
}

/// Unlike the modification time, the change time cannot be restored after an edit.
fn hash_identity(metadata: &Metadata, hasher: &mut Xxh3) {
    (metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec()).hash(hasher);
}
