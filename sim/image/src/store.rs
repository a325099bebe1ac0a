//! The cache of unpacked images. Each image has a directory named after its config digest, and a
//! lock file. Using an image takes a shared lock; creating or removing it takes an exclusive one.
//!
//! | entry | contents |
//! |---|---|
//! | `DIGEST` | an image: its files in `root`, and `image.json` |
//! | `DIGEST.lock` | its lock file, whose mtime is the last use. It is never removed |
//! | `DIGEST.part` | an image being unpacked or removed, or a leftover if the lock is free |
//! | `DIGEST.is` | a symlink from another digest by which an engine identifies the image |
//! | `name-HASH.is`, `.lock`, `.part` | for a name that is built, or pulled without an engine: a symlink to the pulled image, the lock of its build or pull, and their files |
//!
//! The directory may have other files. The store removes only directories with these names and contents.
//!
//! Images with common layers share files through hard links, so such layers count once towards the
//! size limit.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use squall_subprocess::cache;

use crate::ImageError;
use crate::error::invalid_data;
use crate::tree::share_files;

mod lock;
mod names;

pub(crate) use lock::LockFile;

/// Maximum wait for another process that is unpacking or removing the same image.
const LOCK_MAX: Duration = Duration::from_secs(30 * 60);
const LOCK_POLL: Duration = Duration::from_millis(50);
/// Maximum number of stored images with which a new image's files are compared.
const RELATED_IMAGES_MAX: usize = 4;

/// An image unpacked on the local machine. It is not evicted while this value or a clone exists.
#[derive(Clone, Debug)]
pub struct UnpackedImage {
    /// The digest of the image config: `sha256:…`.
    pub digest: String,
    /// The image's root directory, which must not be modified. Resolve symlinks relative to this
    /// root: otherwise a link such as `etc/passwd` may lead to the local machine's file.
    pub root: PathBuf,
    /// The `config` object of the OCI image specification as JSON: `Entrypoint`, `Cmd`, `Env`, `User` and so on.
    pub config: String,
    _in_use: Arc<LockFile>,
}

/// A cache directory of unpacked images. Several processes can share it.
#[derive(Debug)]
pub struct ImageStore {
    directory: PathBuf,
    size_max_bytes: u64,
}

/// The result of [`ImageStore::clean`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Cleaned {
    pub freed_bytes: u64,
    /// Names of the images that were kept because they are in use.
    pub in_use: Vec<String>,
}

/// The contents of `image.json`.
#[derive(Serialize, Deserialize)]
struct ImageMetadata {
    name: String,
    size_bytes: u64,
    config: String,
    /// The digest and the size in bytes of each layer, lowest first.
    #[serde(default)]
    layers: Layers,
}

type Layers = Vec<(String, u64)>;

struct Stored {
    hex: String,
    metadata: ImageMetadata,
    last_used: SystemTime,
}

impl ImageStore {
    /// The default size limit of a store: 20 GiB.
    pub const SIZE_MAX_BYTES: u64 = 20 << 30;

    /// Opens a store, creating its directory if needed. When the images exceed `size_max_bytes`,
    /// the least recently used are evicted. No single image may exceed that size.
    ///
    /// # Errors
    /// Fails if the directory cannot be created, or if other users have access to it.
    pub fn open(directory: impl Into<PathBuf>, size_max_bytes: u64) -> Result<Self, ImageError> {
        let directory = directory.into();
        match make_private(&directory) {
            Ok(()) => Ok(Self { directory, size_max_bytes }),
            Err(reason) => Err(ImageError::File { path: directory, reason }),
        }
    }

    /// Returns `$SQUALL_IMAGES`, or else `squall/images` in the user's cache directory.
    pub fn default_directory() -> PathBuf {
        let configured = std::env::var_os("SQUALL_IMAGES").filter(|it| !it.is_empty());
        let cache = || cache::directory().unwrap_or_else(|| std::env::temp_dir().join("squall"));
        configured.map_or_else(|| cache().join("images"), PathBuf::from)
    }

    /// Returns the [digest](UnpackedImage::digest) of the image with this root directory.
    pub fn digest_of_root(root: &Path) -> Option<String> {
        Some(format!("sha256:{}", root.parent()?.file_name()?.to_str()?))
    }

    /// Returns the image with this root directory, unless it has been removed.
    ///
    /// # Errors
    /// Fails if its lock file cannot be opened.
    pub fn get_by_root(&self, root: &Path) -> Result<Option<UnpackedImage>, ImageError> {
        let digest = Self::digest_of_root(root).unwrap_or_default();
        self.get(&digest).map_err(|reason| self.failed(reason))
    }

    /// Removes all images that are not in use.
    ///
    /// # Errors
    /// Fails if the directory cannot be read or a file cannot be removed.
    pub fn clean(&self) -> Result<Cleaned, ImageError> {
        self.remove_until(|_| false).map_err(|reason| self.failed(reason))
    }

    pub(crate) fn size_max_bytes(&self) -> u64 {
        self.size_max_bytes
    }

    pub(crate) fn failed(&self, reason: io::Error) -> ImageError {
        ImageError::File { path: self.directory.clone(), reason }
    }

    /// Creates an unnamed temporary file in the store, for large intermediate data.
    pub(crate) fn scratch(&self) -> io::Result<File> {
        tempfile::tempfile_in(&self.directory)
    }

    /// Returns an image by its config digest or by an alias from [`add_alias`](Self::add_alias).
    pub(crate) fn get(&self, digest: &str) -> io::Result<Option<UnpackedImage>> {
        let mut hex = hex(digest).to_owned();
        if let Ok(other) = fs::read_link(self.entry_path(&hex, ".is")) {
            hex = other.to_string_lossy().into_owned();
        }
        if self.read_metadata(&hex).is_none() {
            return Ok(None);
        }
        let lock = self.lock(&hex)?;
        // If the lock is unavailable, another process is removing the image.
        if lock.try_lock_shared()? { self.use_image(&hex, lock) } else { Ok(None) }
    }

    pub(crate) fn add_alias(&self, alias: &str, image: &UnpackedImage) -> io::Result<()> {
        let alias = hex(alias);
        let target = hex(&image.digest);
        if alias == target {
            return Ok(());
        }
        match symlink(target, self.entry_path(alias, ".is")) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            result => result,
        }
    }

    /// Returns the image with this digest, creating it if needed. `fill` writes its files and
    /// returns their size in bytes. Concurrent processes that add the same image wait for each
    /// other.
    ///
    /// # Errors
    /// Returns the error of `fill`, or an I/O error from the store.
    pub fn add<E: From<io::Error>>(
        &self,
        digest: &str,
        name: &str,
        config: &str,
        fill: impl Fn(&Path) -> Result<u64, E>,
    ) -> Result<UnpackedImage, E> {
        let fill = |root: &Path| Ok(vec![(digest.to_owned(), fill(root)?)]);
        self.add_layers(digest, name, config, fill)
    }

    /// Like [`add`](Self::add), but `fill` returns the digest and size of each layer.
    pub(crate) fn add_layers<E: From<io::Error>>(
        &self,
        digest: &str,
        name: &str,
        config: &str,
        fill: impl Fn(&Path) -> Result<Layers, E>,
    ) -> Result<UnpackedImage, E> {
        let hex = hex(digest);
        let end = Instant::now() + LOCK_MAX;
        loop {
            if let Some(image) = self.get(digest)? {
                self.remove_until(|size_bytes| size_bytes <= self.size_max_bytes)?;
                return Ok(image);
            }
            let lock = self.lock(hex)?;
            if lock.try_lock()? {
                if self.read_metadata(hex).is_none() {
                    self.create_image(hex, name, config, &fill)?;
                    lock.set_modified(SystemTime::now())?;
                }
            } else {
                wait_for_lock(end)?;
            }
        }
    }

    fn create_image<E: From<io::Error>>(
        &self,
        hex: &str,
        name: &str,
        config: &str,
        fill: impl Fn(&Path) -> Result<Layers, E>,
    ) -> Result<(), E> {
        self.discard(hex)?;
        let part = self.entry_path(hex, ".part");
        let create = || {
            let root = make_root(&part)?;
            let layers = fill(&root)?;
            share_files(&root, &self.related_roots(&layers)?)?;
            let size_bytes = layers.iter().map(|(_, size_bytes)| size_bytes).sum();
            let name = name.to_owned();
            let config = config.to_owned();
            let metadata = serde_json::to_vec(&ImageMetadata { name, size_bytes, config, layers });
            fs::write(part.join("image.json"), metadata.map_err(io::Error::from)?)?;
            Ok(fs::rename(&part, self.entry_path(hex, ""))?)
        };
        let result = create();
        if result.is_err() {
            remove(&part)?;
        }
        result
    }

    /// Returns the roots of the images that have the most bytes of these layers.
    fn related_roots(&self, layers: &Layers) -> io::Result<Vec<PathBuf>> {
        let mut related = Vec::new();
        for hex in self.entries()? {
            let other = self.read_metadata(&hex).map_or(Vec::new(), |metadata| metadata.layers);
            let common = layers.iter().filter(|layer| other.contains(layer));
            let common_bytes: u64 = common.map(|(_, size_bytes)| size_bytes).sum();
            if common_bytes > 0 {
                related.push((Reverse(common_bytes), self.entry_path(&hex, "").join("root")));
            }
        }
        related.sort();
        Ok(related.into_iter().take(RELATED_IMAGES_MAX).map(|(_, root)| root).collect())
    }

    /// Returns the name of every entry that has a lock file.
    fn entries(&self) -> io::Result<Vec<String>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let name = entry?.file_name();
            let name = name.to_str().and_then(|name| name.strip_suffix(".lock"));
            entries.extend(name.filter(|name| self.is_own(name)).map(str::to_owned));
        }
        Ok(entries)
    }

    /// Returns true if the store has created the entry with this lock file. A project has files such as
    /// `Cargo.lock`, and another program's cache may also name its entries by digests.
    fn is_own(&self, entry: &str) -> bool {
        let hash = entry.trim_prefix(names::PREFIX);
        let is_hash =
            [32, 64].contains(&hash.len()) && hash.bytes().all(|it| it.is_ascii_hexdigit());
        let lock = self.entry_path(entry, ".lock").symlink_metadata();
        let has_only_an_image = |kind| {
            let path = self.entry_path(entry, kind);
            match fs::read_dir(&path) {
                Ok(entries) => {
                    let mut names = entries.flatten().map(|entry| entry.file_name());
                    !path.is_symlink() && names.all(|name| name == "root" || name == "image.json")
                }
                Err(error) => error.kind() == io::ErrorKind::NotFound,
            }
        };
        is_hash
            && lock.is_ok_and(|lock| lock.is_file() && lock.len() == 0)
            && has_only_an_image("")
            && (hash != entry || has_only_an_image(".part"))
    }

    fn use_image(&self, hex: &str, lock: LockFile) -> io::Result<Option<UnpackedImage>> {
        let Some(metadata) = self.read_metadata(hex) else {
            return Ok(None);
        };
        lock.set_modified(SystemTime::now())?;
        Ok(Some(UnpackedImage {
            digest: format!("sha256:{hex}"),
            root: self.entry_path(hex, "").join("root"),
            config: metadata.config,
            _in_use: Arc::new(lock),
        }))
    }

    /// Reads `image.json`. It is written last, so an image without it is incomplete.
    fn read_metadata(&self, hex: &str) -> Option<ImageMetadata> {
        let text = fs::read(self.entry_path(hex, "").join("image.json")).ok()?;
        serde_json::from_slice(&text).ok()
    }

    /// Evicts unused images in LRU order until `fits` accepts the total size. Also removes the
    /// leftovers of interrupted processes.
    fn remove_until(&self, fits: impl Fn(u64) -> bool) -> io::Result<Cleaned> {
        let mut images = Vec::new();
        for hex in &self.entries()? {
            if let Some(metadata) = self.read_metadata(hex) {
                let last_used = fs::metadata(self.entry_path(hex, ".lock"))?.modified()?;
                images.push(Stored { hex: hex.to_owned(), metadata, last_used });
            } else {
                self.remove_unused(hex)?;
            }
        }
        images.sort_by_key(|image| image.last_used);
        let mut size_bytes = total_size_bytes(&images);
        let mut cleaned = Cleaned::default();
        // The images before this index are in use.
        let mut index = 0;
        while index < images.len() && !fits(size_bytes) {
            if self.remove_unused(&images[index].hex)? {
                images.remove(index);
                let remaining_bytes = total_size_bytes(&images);
                cleaned.freed_bytes += size_bytes.saturating_sub(remaining_bytes);
                size_bytes = remaining_bytes;
            } else {
                cleaned.in_use.push(images[index].metadata.name.clone());
                index += 1;
            }
        }
        Ok(cleaned)
    }

    /// Removes an image unless it is in use. Returns true if it was removed.
    fn remove_unused(&self, hex: &str) -> io::Result<bool> {
        let lock = self.lock(hex)?;
        if !lock.try_lock()? {
            return Ok(false);
        }
        self.discard(hex)?;
        Ok(true)
    }

    /// Removes an image. The caller must hold its exclusive lock.
    fn discard(&self, hex: &str) -> io::Result<()> {
        let part = self.entry_path(hex, ".part");
        remove(&part)?;
        // Rename first, so that a partially removed image is never visible.
        match fs::rename(self.entry_path(hex, ""), &part) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            renamed => renamed.and_then(|()| remove(&part)),
        }
    }

    fn lock(&self, hex: &str) -> io::Result<LockFile> {
        LockFile::open(&self.entry_path(hex, ".lock"))
    }

    fn entry_path(&self, hex: &str, kind: &str) -> PathBuf {
        self.directory.join(format!("{hex}{kind}"))
    }
}

/// Returns the size of these images, counting each layer once.
fn total_size_bytes(images: &[Stored]) -> u64 {
    let mut layers = BTreeMap::new();
    for Stored { hex, metadata, .. } in images {
        layers.extend(metadata.layers.iter().map(|(digest, size_bytes)| (digest, *size_bytes)));
        if metadata.layers.is_empty() {
            layers.insert(hex, metadata.size_bytes);
        }
    }
    layers.values().sum()
}

/// Sleeps before the next attempt to take a lock. Fails after `end`.
fn wait_for_lock(end: Instant) -> io::Result<()> {
    if Instant::now() > end {
        let reason = "timed out waiting for another process to release the image's lock";
        return Err(io::Error::new(io::ErrorKind::TimedOut, reason));
    }
    #[allow(clippy::disallowed_methods)] // the simulation has not started yet
    std::thread::sleep(LOCK_POLL);
    Ok(())
}

fn hex(digest: &str) -> &str {
    digest.trim_prefix("sha256:")
}

fn make_root(image: &Path) -> io::Result<PathBuf> {
    let root = image.join("root");
    DirBuilder::new().mode(0o700).create(image)?;
    fs::create_dir(&root)?;
    fs::set_permissions(&root, Permissions::from_mode(0o755))?; // override our umask
    Ok(root)
}

fn remove(directory: &Path) -> io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Ensures that only the owner can access the store, because images contain setuid programs and
/// root-only files.
fn make_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let metadata = fs::metadata(directory)?;
    if metadata.uid() != rustix::process::geteuid().as_raw() {
        return Err(invalid_data("owned by another user: set SQUALL_IMAGES to another directory"));
    }
    if metadata.mode() & 0o077 == 0 {
        return Ok(());
    }
    if fs::read_dir(directory)?.next().is_some() {
        return Err(invalid_data(
            "accessible to other users: set SQUALL_IMAGES to an empty directory",
        ));
    }
    fs::set_permissions(directory, Permissions::from_mode(0o700))
}

#[cfg(test)]
mod tests;
