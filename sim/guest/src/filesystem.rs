//! A guest's writable layer, which lives as long as the host's disk, and the record of which files
//! survive a power loss.
//!
//! A file's contents are durable as of its last sync. Its name is durable once the file or its
//! directory is synced.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::CString;
use std::fs;
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::mount::{MountFlags, MountPropagationFlags, mount_change, mount_remount};
use squall_host::disk::ExternalStore;
use squall_host::{Host, Mutex};
use tokio::sync::mpsc;

use crate::affinity::ReservedCpu;
use crate::clock;
use crate::safe_open::GuestRoot;
use crate::sandbox::ExecSession;
use crate::settings::GuestLimits;

/// The tmpfs that holds all overlay layers. It is private to the simulation thread if the thread
/// can create a mount namespace.
const BASE: &str = "/dev/shm";
const PRIVATE_MARKER: &str = "/dev/shm/.squall";

/// Maximum number of inodes, which consume memory too.
const FILES_MAX: u64 = 1 << 20;

pub(crate) struct GuestFiles {
    /// The backing directory. Its `files` subdirectory is the overlay's upper layer.
    pub(crate) directory: PathBuf,
    pub(crate) created: CreationTime,
    _cpu: ReservedCpu,
    durable: Mutex<DurableState>,
    /// Sends exec sessions to the guest that currently uses these files.
    pub(crate) exec_sender: Mutex<Option<mpsc::Sender<ExecSession>>>,
}

/// Creation time of a guest's file system in Unix seconds: wall-clock and virtual.
#[derive(Clone, Copy)]
pub(crate) struct CreationTime {
    pub(crate) real_s: i64,
    pub(crate) virtual_s: u64,
}

#[derive(Default)]
struct DurableState {
    contents: BTreeMap<u64, Arc<Content>>,
    names: BTreeMap<PathBuf, u64>,
    /// Capacity in bytes when no disk-full fault is active.
    size_bytes: u64,
    /// Whether a disk-full fault is active and enforced by the tmpfs size.
    is_full: bool,
    /// Whether power was lost since the guest last started.
    has_lost_power: bool,
    kept: Option<BTreeSet<PathBuf>>,
}

#[derive(Clone, Default)]
struct Content {
    bytes: Vec<u8>,
    owner: (u32, u32),
    mode: u32,
}

impl GuestFiles {
    /// Creates an empty file system. A failure to create its directory surfaces on first use.
    pub(crate) fn new() -> Self {
        let _ = unshare_mounts();
        let size_bytes = GuestLimits::default().disk_bytes;
        let process = std::process::id();
        let mut directories = (0..u32::MAX)
            .map(|number| Path::new(BASE).join(format!("squall-{process:07}-{number:03}")));
        let is_new = |directory: &PathBuf| {
            let made = fs::DirBuilder::new().mode(0o700).create(directory); // private to the current user
            !made.is_err_and(|error| error.kind() == io::ErrorKind::AlreadyExists)
        };
        let directory = directories.find(is_new).unwrap_or_default();
        if Path::new(PRIVATE_MARKER).exists() {
            mount(&directory, true, size_bytes);
        }
        let safe = DurableState { size_bytes, ..DurableState::default() };
        let real_s = fs::metadata(&directory).map_or(i64::MAX, |about| about.mtime());
        Self {
            created: CreationTime { real_s, virtual_s: clock::realtime_s() },
            directory,
            _cpu: ReservedCpu::reserve(),
            durable: Mutex::new(safe),
            exec_sender: Mutex::default(),
        }
    }

    /// Downcasts the external store attached to a simulated disk, which is always a `GuestFiles`.
    pub(crate) fn from_annex(annex: Arc<dyn ExternalStore>) -> Arc<Self> {
        let annex: Arc<dyn std::any::Any + Send + Sync> = annex;
        let store = annex.downcast::<Self>();
        store.unwrap_or_else(|_| Arc::new(Self::new()))
    }

    /// Creates a directory in the overlay's upper layer if needed, and returns its path on the
    /// local machine.
    pub(crate) fn ensure_dir(&self, path: &str) -> io::Result<PathBuf> {
        fs::create_dir_all(self.layer())?;
        GuestRoot::new(&self.layer())?.ensure_dir(path)
    }

    fn layer(&self) -> PathBuf {
        self.directory.join("files")
    }

    /// Sets the capacity. Without a dedicated tmpfs, the local file system's capacity applies.
    pub(crate) fn set_capacity(&self, size_bytes: u64) {
        let mut safe = self.durable.lock();
        if safe.size_bytes != size_bytes && !safe.is_full {
            mount(&self.directory, false, size_bytes);
        }
        safe.size_bytes = size_bytes;
    }

    /// Returns true if the guest has exhausted the blocks or inodes, other than through a disk-full
    /// fault.
    pub(crate) fn is_used_up(&self) -> bool {
        let about = rustix::fs::statvfs(&self.directory);
        // An unlimited file system reports zero for both total and free.
        let is_over = |all, free| all > 0 && free == 0;
        let is_used_up = about.is_ok_and(|about| {
            is_over(about.f_blocks, about.f_bfree) || is_over(about.f_files, about.f_ffree)
        });
        is_used_up && !self.is_full()
    }

    /// Returns true if a disk-full fault is active and enforced by the kernel.
    pub(crate) fn is_full(&self) -> bool {
        self.durable.lock().is_full
    }

    /// Records a sync of the file or directory at this guest path, which makes it durable.
    pub(crate) fn sync(&self, path: &Path) {
        let inside = GuestRoot::new(&self.layer());
        let found = inside.and_then(|inside| {
            let file = inside.open(path)?;
            let about = file.metadata()?;
            io::Result::Ok((file, about))
        });
        let Ok((mut file, about)) = found else {
            return; // the file is not in the upper layer
        };
        let mut safe = self.durable.lock();
        if about.is_dir() {
            // Record names recursively, because a renamed directory moves its contents.
            safe.names.retain(|name, _| !name.starts_with(path));
            let real = format!("/proc/self/fd/{}", file.as_raw_fd());
            let mut directories = vec![(PathBuf::from(real), path.to_owned())];
            while let Some((directory, shown)) = directories.pop() {
                for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                    let (inside, shown) = (entry.path(), shown.join(entry.file_name()));
                    match entry.metadata() {
                        Ok(about) if about.is_dir() => directories.push((inside, shown)),
                        Ok(about) if about.is_file() => {
                            // A file whose contents were never synced survives as an empty file.
                            let empty = || Content {
                                bytes: Vec::new(),
                                owner: (about.uid(), about.gid()),
                                mode: about.mode() & 0o7777,
                            };
                            safe.contents.entry(about.ino()).or_insert_with(|| Arc::new(empty()));
                            safe.names.insert(shown, about.ino());
                        }
                        _ => {}
                    }
                }
            }
        } else {
            let content = Arc::make_mut(safe.contents.entry(about.ino()).or_default());
            content.bytes.clear(); // reuse the allocation
            if file.read_to_end(&mut content.bytes).is_err() {
                return;
            }
            content.owner = (about.uid(), about.gid());
            content.mode = about.mode() & 0o7777;
            safe.names.insert(path.to_owned(), about.ino());
        }
    }

    pub(crate) fn sync_all(&self) {
        let layer = self.layer();
        let mut directories = vec![layer.clone()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let path = entry.path();
                match entry.file_type() {
                    Ok(kind) if kind.is_dir() => directories.push(path),
                    Ok(kind) if kind.is_file() => {
                        let inside = path.strip_prefix(&layer).unwrap_or(&path);
                        self.sync(&Path::new("/").join(inside));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Applies the power losses and file removals since the last start. No guest may be running.
    pub(crate) fn apply_pending_faults(&self) -> io::Result<()> {
        let mut safe = self.durable.lock();
        if std::mem::take(&mut safe.has_lost_power) {
            self.restore(&mut safe)?;
        }
        if let Some(kept) = safe.kept.take() {
            let is_kept = |path: &Path| kept.iter().any(|directory| path.starts_with(directory));
            remove_files_except(&self.layer(), Path::new("/"), &is_kept)?;
            safe.names.retain(|name, _| is_kept(name));
        }
        Ok(())
    }

    /// Discards unsynced state: removes files whose directory entries were not synced, and reverts
    /// the others to their synced contents. Directories and symlinks are kept.
    fn restore(&self, safe: &mut DurableState) -> io::Result<()> {
        let is_safe = |path: &Path| safe.names.contains_key(path);
        remove_files_except(&self.layer(), Path::new("/"), &is_safe)?;
        let contents = std::mem::take(&mut safe.contents);
        let inside = GuestRoot::new(&self.layer())?;
        for (name, inode) in &mut safe.names {
            let Some(content) = contents.get(inode) else {
                continue;
            };
            // Create a new inode, because the old one may have another name by now.
            let file = inside.write(name, &content.bytes, content.mode)?;
            fchown(&file, Some(content.owner.0), Some(content.owner.1))?;
            file.set_permissions(fs::Permissions::from_mode(content.mode))?; // chown clears the setuid and setgid bits
            *inode = file.metadata()?.ino();
            safe.contents.insert(*inode, content.clone());
        }
        Ok(())
    }
}

impl ExternalStore for GuestFiles {
    fn lose_power(&self) {
        self.durable.lock().has_lost_power = true;
    }

    fn set_full(&self, is_full: bool) {
        let used = rustix::fs::statvfs(&self.directory)
            .map_or(0, |about| (about.f_blocks - about.f_bfree) * about.f_frsize);
        let size = if is_full { used } else { self.durable.lock().size_bytes };
        // Without a dedicated tmpfs, each write must be failed individually.
        let is_reported = mount(&self.directory, false, size);
        self.durable.lock().is_full = is_full && is_reported;
    }

    fn keep(&self, directories: &[String]) {
        let directories: BTreeSet<PathBuf> = directories.iter().map(PathBuf::from).collect();
        let mut safe = self.durable.lock();
        let kept = match safe.kept.take() {
            None => directories,
            // Keep only the directories that both calls kept.
            Some(before) => before.intersection(&directories).cloned().collect(),
        };
        safe.kept = Some(kept);
    }
}

impl Drop for GuestFiles {
    fn drop(&mut self) {
        let _ = remove_all(&self.directory);
    }
}

/// Returns the host's shared volumes, as (mount point in the sandbox, path on the local machine).
pub(crate) fn volumes(host: &Host) -> io::Result<Vec<(String, PathBuf)>> {
    let volumes = host.disk.volumes(&|| Arc::new(GuestFiles::new()));
    let volumes = volumes.into_iter().map(|volume| {
        let place = GuestFiles::from_annex(volume.store).ensure_dir(&volume.subdirectory)?;
        Ok((volume.directory, place))
    });
    volumes.collect()
}

/// Returns the creation time of each of the host's volumes, keyed by device number.
pub(crate) fn volume_creation_times(host: &Host) -> BTreeMap<u64, CreationTime> {
    let volumes = host.disk.volumes(&|| Arc::new(GuestFiles::new())).into_iter();
    let made = volumes.filter_map(|volume| {
        let files = GuestFiles::from_annex(volume.store);
        Some((fs::metadata(&files.directory).ok()?.dev(), files.created))
    });
    made.collect()
}

/// Removes a directory recursively, if it exists.
pub(crate) fn remove_all(directory: &Path) -> io::Result<()> {
    let removed = match fs::remove_dir_all(directory) {
        // overlayfs and guests can leave directories without search permission.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            make_directories_accessible(directory)?;
            fs::remove_dir_all(directory)
        }
        removed => removed,
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Recursively gives the owner full access to directories. Symlinks are not followed.
fn make_directories_accessible(directory: &Path) -> io::Result<()> {
    fs::set_permissions(directory, fs::Permissions::from_mode(0o700))?;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            make_directories_accessible(&entry.path())?;
        }
    }
    Ok(())
}

/// Recursively removes regular files for which `stays` returns false. Whiteouts are character
/// devices and are kept.
fn remove_files_except(
    layer: &Path,
    shown: &Path,
    stays: &dyn Fn(&Path) -> bool,
) -> io::Result<()> {
    for entry in fs::read_dir(layer)? {
        let entry = entry?;
        let path = shown.join(entry.file_name());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            remove_files_except(&entry.path(), &path, stays)?;
        } else if kind.is_file() && !stays(&path) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Resizes the tmpfs of one disk to `size` bytes, or mounts it if `is_new`. Returns true on
/// success.
fn mount(directory: &Path, is_new: bool, size: u64) -> bool {
    let options =
        CString::new(format!("size={size},nr_inodes={FILES_MAX},mode=755")).unwrap_or_default();
    let flags = MountFlags::empty();
    let mounted = if is_new {
        rustix::mount::mount("tmpfs", directory, "tmpfs", flags, options.as_c_str())
    } else {
        mount_remount(directory, flags, options)
    };
    mounted.is_ok()
}

/// Moves this thread to a new mount namespace with a private /dev/shm, which is freed when the
/// thread exits. Without root, the shared /dev/shm is used.
fn unshare_mounts() -> io::Result<()> {
    if Path::new(PRIVATE_MARKER).exists() || !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    crate::sys::unshare_mount_namespace()?;
    mount_change("/", MountPropagationFlags::REC | MountPropagationFlags::PRIVATE)?;
    rustix::mount::mount("tmpfs", BASE, "tmpfs", MountFlags::empty(), None)?;
    fs::write(PRIVATE_MARKER, "")
}
