//! Hashes the files of a project's view for a fingerprint.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_view::{Entry, EntryKind, ProjectView, read_start};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{FileDetails, Fingerprint, NOT_HASHED};

/// Maximum number of bytes that are read from one file outside the view, and from all such files.
/// Beyond these limits, only a file's size counts.
const FILE_MAX_BYTES: u64 = 16 << 20;
const TOTAL_MAX_BYTES: u64 = 256 << 20;

/// A file is treated as a secret if it is shorter than this, or if its path contains one of
/// [`SECRET_WORDS`].
const SECRET_MAX_BYTES: u64 = 128;
const SECRET_WORDS: [&str; 7] = ["auth", "cred", "env", "key", "pass", "secret", "token"];

/// Returns an 8-bit hash. One in 256 wrong guesses of the value has the same hash.
pub(super) fn secret_hash(name: &str, value: &str) -> String {
    short_hash(name, xxh3_64(value.as_bytes()), true)
}

/// Collects the hashes of files, directories and programs.
pub(super) struct FileHasher {
    /// The canonical directory of the scenario.
    base: PathBuf,
    view: ProjectView,
    bytes_left: u64,
    hashes: Fingerprint,
    details: FileDetails,
}

impl FileHasher {
    pub(super) fn new(directory: &Path, view: ProjectView) -> Self {
        Self {
            base: Path::new(".").join(directory).canonicalize().unwrap_or_default(),
            view,
            bytes_left: TOTAL_MAX_BYTES,
            hashes: Fingerprint::new(),
            details: FileDetails::default(),
        }
    }

    /// Adds an installed program, given with its symlink targets and interpreters.
    pub(super) fn add_program(&mut self, chain: &[PathBuf]) {
        let Some(name) = chain.first().and_then(|path| path.file_name()) else { return };
        let name = format!("program {}", name.to_string_lossy());
        self.details.has_installed_programs = true;
        let files = chain.iter().filter(|path| !path.is_symlink());
        let hashes: String = files.filter_map(|path| self.hash_live_file("", path)).collect();
        self.insert(name, short_hash("", xxh3_64(hashes.as_bytes()), false));
    }

    /// Adds files, and directories with all their entries in the view.
    pub(super) fn add_paths(&mut self, paths: &BTreeSet<PathBuf>) {
        for root in BTreeSet::from_iter(paths.iter().map(|path| canonical(path))) {
            let root_name = self.name(&root);
            let tree = self.view.tree(&root);
            for (path, Entry { kind, metadata }) in &tree.entries {
                let name: PathBuf = Path::new(&root_name).iter().chain(path).collect();
                let relative = name.strip_prefix(".").ok().filter(|_| *path != PathBuf::new());
                let name = relative.unwrap_or(&name).to_string_lossy();
                let local = tree.local_path(path);
                if matches!(kind, EntryKind::Live) {
                    self.details.live.insert(local.clone());
                }
                let hash = match kind {
                    EntryKind::File(contents) => {
                        Some(self.hash_contents(&name, contents, metadata))
                    }
                    EntryKind::Symlink(target) => {
                        let hash = xxh3_64(target.as_os_str().as_bytes());
                        self.details.hashes.push(hash);
                        Some(short_hash(&name, hash, true))
                    }
                    EntryKind::Live if !metadata.is_dir() => self.hash_live_file(&name, &local),
                    EntryKind::Live if fs::read_dir(&local).is_err() => None,
                    EntryKind::Directory if name == "." => None,
                    EntryKind::Directory | EntryKind::Live => {
                        let value = if matches!(kind, EntryKind::Live) { NOT_HASHED } else { "" };
                        self.hashes.insert(format!("directory {name}"), value.to_owned());
                        None
                    }
                };
                hash.into_iter().for_each(|hash| self.insert(format!("file {name}"), hash));
            }
        }
    }

    pub(super) fn finish(mut self) -> (Fingerprint, FileDetails) {
        if self.bytes_left == 0 {
            self.hashes.insert("input files".to_owned(), NOT_HASHED.to_owned());
        }
        (self.hashes, self.details)
    }

    /// Inserts a hash. Files outside the project can have the same name, and then share an entry.
    fn insert(&mut self, name: String, hash: String) {
        let hashes = self.hashes.entry(name).or_default();
        if !hashes.split(' ').any(|known| known == hash) {
            *hashes = format!("{hashes} {hash}").trim_start().to_owned();
        }
    }

    /// Hashes the current contents of a regular file.
    fn hash_live_file(&mut self, name: &str, path: &Path) -> Option<String> {
        let metadata = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let bytes = read_start(path, FILE_MAX_BYTES.min(self.bytes_left)).ok()?;
        self.bytes_left -= bytes.len() as u64;
        self.details.live.insert(path.to_owned());
        Some(self.hash_contents(name, &bytes, &metadata))
    }

    /// Hashes a file's contents, size and execute permission.
    fn hash_contents(&mut self, name: &str, contents: &[u8], metadata: &fs::Metadata) -> String {
        let is_executable = metadata.permissions().mode() & 0o100 != 0;
        let hash = xxh3_64_with_seed(contents, metadata.len() << 1 | u64::from(is_executable));
        self.details.hashes.extend([hash, metadata.permissions().mode().into()]);
        let lower = name.to_lowercase();
        let is_secret = metadata.len() < SECRET_MAX_BYTES
            || SECRET_WORDS.iter().any(|word| lower.contains(word));
        short_hash(name, hash, is_secret)
    }

    /// Returns a path relative to the scenario. If that would name a home directory or start at
    /// the root, returns only the file name.
    fn name(&self, path: &Path) -> String {
        let home = std::env::home_dir().unwrap_or_default();
        let common = self.base.ancestors().enumerate().find_map(|(levels, ancestor)| {
            let is_shared = ancestor.parent().is_none() || home.starts_with(ancestor);
            Some((levels, path.strip_prefix(ancestor).ok().filter(|_| levels == 0 || !is_shared)?))
        });
        match common {
            Some((levels, rest)) => {
                let name = format!("{}{}", "../".repeat(levels), rest.display());
                if name.is_empty() { ".".to_owned() } else { name.trim_end_matches('/').to_owned() }
            }
            None => format!(".../{}", path.file_name().unwrap_or_default().to_string_lossy()),
        }
    }
}

/// Returns 8 bits of a hash for a secret, and otherwise 16.
fn short_hash(name: &str, hash: u64, is_secret: bool) -> String {
    let [low, high, ..] = xxh3_64_with_seed(name.as_bytes(), hash).to_le_bytes();
    if is_secret { format!("{low:02x}") } else { format!("{high:02x}{low:02x}") }
}

/// Resolves the symlinks in a path, except in the name of a file.
fn canonical(path: &Path) -> PathBuf {
    let path = Path::new(".").join(path);
    let resolved = match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) if !path.is_dir() => {
            parent.canonicalize().map(|it| it.join(name))
        }
        _ => path.canonicalize(),
    };
    resolved.unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_of_a_secret_matches_many_guesses() {
        let hash = secret_hash("PIN", "1234");
        let guesses = (0..10_000).filter(|pin| secret_hash("PIN", &format!("{pin:04}")) == hash);
        assert!(guesses.count() > 20);
    }

    #[test]
    fn path_outside_the_project_is_reduced_to_its_file_name() {
        let hasher = FileHasher {
            base: "/srv/shop/tests".into(),
            ..FileHasher::new(Path::new(""), ProjectView::default())
        };
        for (path, name) in [
            ("/srv/shop/tests", "."),
            ("/srv/shop", ".."),
            ("/srv/shop/conf/a.conf", "../conf/a.conf"),
            ("/mnt/alice/a.conf", ".../a.conf"),
        ] {
            assert_eq!(hasher.name(Path::new(path)), name);
        }
    }
}
