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

/// The depth to which the directories of an installation are compared. Installing a package changes
/// one of them, such as `/usr/local/lib/python3.13/dist-packages`.
const INSTALLATION_DEPTH: usize = 4;

/// Maximum number of entries whose change times are read.
const ENTRIES_MAX: usize = 200_000;

/// What the short hashes of a fingerprint omit.
#[derive(Default)]
pub(super) struct FileDetails {
    /// The full hashes of the files and symlinks, and the modes of the files.
    pub(super) hashes: Vec<u64>,
    /// The files and directories outside the view.
    pub(super) live: BTreeSet<PathBuf>,
    /// The prefixes of the installed programs, such as `/usr`.
    pub(super) installations: BTreeSet<PathBuf>,
}

/// Returns the hash, or `None` if the inputs are too many, or if the executable or the project's
/// directory cannot be read.
pub(crate) fn digest(plan: &ScenarioPlan) -> Option<u128> {
    let (fingerprint, details) = super::collect(plan, "");
    let mut hasher = Xxh3::new();
    // The version is the same for all builds of a commit.
    hash_identity(&fs::metadata("/proc/self/exe").ok()?, &mut hasher);
    Path::new(".").join(&plan.inputs.directory).canonicalize().ok()?.hash(&mut hasher);
    // The options of the command have been applied to the scenario.
    (write(&plan.scenario, ""), fingerprint, details.hashes).hash(&mut hasher);
    (&plan.inputs.rendered, &plan.permissions.paths).hash(&mut hasher);
    for name in plan.permissions.variables.iter().map(String::as_str).chain(["PATH"]) {
        (name, std::env::var_os(name)).hash(&mut hasher);
    }
    let live = details.live.into_iter().map(|path| (path, None));
    let installations = details.installations.into_iter().map(|it| (it, Some(INSTALLATION_DEPTH)));
    hash_trees(live.chain(installations).collect(), &mut hasher)?;
    Some(hasher.digest128())
}

/// Hashes the identities of each tree's entries or, with a depth, of its directories to that depth.
fn hash_trees(mut pending: Vec<(PathBuf, Option<usize>)>, hasher: &mut Xxh3) -> Option<()> {
    for _ in 0..ENTRIES_MAX {
        let Some((path, depth)) = pending.pop() else { return Some(()) };
        let Ok(metadata) = path.symlink_metadata() else { continue };
        path.hash(hasher);
        hash_identity(&metadata, hasher);
        if metadata.is_dir() && depth != Some(0) {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            let entries =
                entries.filter(|it| depth.is_none() || it.file_type().is_ok_and(|it| it.is_dir()));
            let paths = BTreeSet::from_iter(entries.map(|entry| entry.path()));
            pending.extend(paths.into_iter().map(|path| (path, depth.map(|depth| depth - 1))));
        }
    }
    None
}

/// Unlike the modification time, the change time cannot be restored after an edit.
fn hash_identity(metadata: &Metadata, hasher: &mut Xxh3) {
    (metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec()).hash(hasher);
}
