//! Hashes input files for a fingerprint, within fixed limits on the number and size of reads.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::Fingerprint;
use crate::files::is_output;

/// Maximum number of directory entries that are visited.
const ENTRIES_MAX: usize = 10_000;

/// Maximum number of bytes that are read from one file and from all files. Beyond these limits,
/// only a file's size counts.
const FILE_MAX_BYTES: u64 = 16 << 20;
const TOTAL_MAX_BYTES: u64 = 256 << 20;

/// A directory with more files than this gets one entry instead of one per file.
const LISTED_FILES_MAX: usize = 100;

/// A file is treated as a secret if it is shorter than this, or if its path contains one of
/// [`SECRET_WORDS`].
const SECRET_MAX_BYTES: u64 = 128;
const SECRET_WORDS: [&str; 7] = ["auth", "cred", "env", "key", "pass", "secret", "token"];

/// Directories of installed dependencies and caches. Hidden directories are also skipped.
const SKIPPED_DIRECTORIES: [&str; 2] = ["__pycache__", "node_modules"];

/// Files that mark a directory as a build directory or a Python environment.
const SKIPPED_MARKERS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

/// Returns an 8-bit hash. One in 256 wrong guesses of the value has the same hash.
pub(super) fn secret_hash(name: &str, value: &str) -> String {
    short_hash(name, xxh3_64(value.as_bytes()), true)
}

/// Collects the hashes of files, directories and programs.
pub(super) struct FileHasher {
    /// The canonical directory of the scenario.
    base: PathBuf,
    entries_left: usize,
    bytes_left: u64,
    hashes: Fingerprint,
}

impl FileHasher {
    pub(super) fn new(directory: &Path) -> Self {
        Self {
            base: Path::new(".").join(directory).canonicalize().unwrap_or_default(),
            entries_left: ENTRIES_MAX,
            bytes_left: TOTAL_MAX_BYTES,
            hashes: Fingerprint::new(),
        }
    }

    /// Adds the scenario file, even if Squall wrote it.
    pub(super) fn add_scenario(&mut self, path: &Path) {
        let path = canonical(path);
        let name = self.name(&path);
        if let Some(hash) = self.hash_file(&name, &path, |_| true) {
            self.hashes.insert(format!("file {name}"), hash);
        }
    }

    /// Adds an installed program, given with its symlink targets and interpreters.
    pub(super) fn add_program(&mut self, chain: &[PathBuf]) {
        let Some(name) = chain.first().and_then(|path| path.file_name()) else { return };
        let name = format!("program {}", name.to_string_lossy());
        let files = chain.iter().filter(|path| !path.is_symlink());
        let hashes: String = files.filter_map(|path| self.hash_file("", path, |_| true)).collect();
        self.insert(name, short_hash("", xxh3_64(hashes.as_bytes()), false));
    }

    /// Adds files and directories. Empty files and Squall's own output are not inputs: a command
    /// such as `squall run > FILE` would otherwise change the fingerprint.
    pub(super) fn add_paths(&mut self, paths: &BTreeSet<PathBuf>) {
        let paths: BTreeSet<PathBuf> = paths.iter().map(|path| canonical(path)).collect();
        for path in paths {
            let (name, mut files) = (self.name(&path), Fingerprint::new());
            if path.is_dir() {
                self.walk(&name, &path, &mut files);
            } else if let Some(hash) = self.hash_file(&name, &path, is_input) {
                files.insert(format!("file {name}"), hash);
            }
            if files.len() > LISTED_FILES_MAX {
                // Combining the short hashes reveals no more than they do.
                let hash = short_hash(&name, xxh3_64(format!("{files:?}").as_bytes()), false);
                files = [(format!("directory {name}"), hash)].into();
            }
            files.into_iter().for_each(|(name, hash)| self.insert(name, hash));
        }
    }

    pub(super) fn finish(mut self) -> Fingerprint {
        if self.entries_left == 0 || self.bytes_left == 0 {
            self.hashes.insert("input files".to_owned(), "too many to hash completely".to_owned());
        }
        self.hashes
    }

    /// Inserts a hash. Files outside the project can have the same name, and then share an entry.
    fn insert(&mut self, name: String, hash: String) {
        let hashes = self.hashes.entry(name).or_default();
        if !hashes.split(' ').any(|known| known == hash) {
            *hashes = format!("{hashes} {hash}").trim_start().to_owned();
        }
    }

    /// Hashes the files in a directory tree, without following symlinks.
    fn walk(&mut self, name: &str, directory: &Path, files: &mut Fingerprint) {
        let mut pending = vec![(name.to_owned(), directory.to_owned())];
        while let Some((parent, directory)) = pending.pop() {
            let entries = fs::read_dir(directory).into_iter().flatten().flatten();
            let mut entries: Vec<_> = entries.take(self.entries_left).collect();
            self.entries_left -= entries.len();
            entries.sort_by_key(fs::DirEntry::file_name);
            for entry in entries {
                let (path, own) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
                let name = if parent == "." { own.clone() } else { format!("{parent}/{own}") };
                if let Ok(target) = fs::read_link(&path) {
                    let hash = short_hash(&name, xxh3_64(target.as_os_str().as_bytes()), true);
                    files.insert(format!("file {name}"), hash);
                } else if path.is_dir() {
                    let is_skipped = own.starts_with('.')
                        || SKIPPED_DIRECTORIES.contains(&own.as_str())
                        || SKIPPED_MARKERS.iter().any(|marker| path.join(marker).exists());
                    pending.extend((!is_skipped).then_some((name, path)));
                } else if let Some(hash) = self.hash_file(&name, &path, is_input) {
                    files.insert(format!("file {name}"), hash);
                }
            }
        }
    }

    /// Hashes the contents, size and execute permission of a regular file, if `is_wanted` accepts
    /// its contents.
    fn hash_file(
        &mut self,
        name: &str,
        path: &Path,
        is_wanted: fn(&[u8]) -> bool,
    ) -> Option<String> {
        let metadata = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let limit_bytes = FILE_MAX_BYTES.min(self.bytes_left);
        let bytes = read_start(path, limit_bytes).ok()?;
        self.bytes_left -= bytes.len() as u64;
        if limit_bytes > 0 && !is_wanted(&bytes) {
            return None;
        }
        let is_executable = metadata.permissions().mode() & 0o100 != 0;
        let hash = xxh3_64_with_seed(&bytes, metadata.len() << 1 | u64::from(is_executable));
        let lower = name.to_lowercase();
        let is_secret = metadata.len() < SECRET_MAX_BYTES
            || SECRET_WORDS.iter().any(|word| lower.contains(word));
        Some(short_hash(name, hash, is_secret))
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

fn is_input(contents: &[u8]) -> bool {
    !contents.is_empty() && !is_output(contents)
}

fn read_start(path: &Path, limit_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(limit_bytes).read_to_end(&mut bytes)?;
    Ok(bytes)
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
        let hasher =
            FileHasher { base: "/srv/shop/tests".into(), ..FileHasher::new(Path::new("")) };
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
