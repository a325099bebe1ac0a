//! A guest's writable layer, which lives as long as the host's disk. `squall_disk::rollback` tracks
//! its unsynced changes, and reverts some of them on a power loss.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::CString;
use std::fs;
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount_change, mount_remount, unmount,
};
use squall_disk::rollback::{RollbackOutcome, TreeChange, TreeTracker};
use squall_fault::SeededRandom;
use squall_fault::disk::{DiscardedChange, UnsyncedDiscard};
use squall_host::disk::ExternalStore;
use squall_host::{Host, Mutex};
use tokio::sync::mpsc;

use crate::affinity::ReservedCpu;
use crate::clock::S;
use crate::console::ExecSession;
use crate::rootfs::{ProjectLayers, SharedView};
use crate::safe_open::GuestRoot;
use crate::settings::GuestLimits;
use crate::sys::host_ns;
use crate::timestamps::{Timestamp, TimestampTable, timestamp};
use crate::volume::{VolumeMount, VolumeUsers};

/// The tmpfs that holds all overlay layers. It is private to the simulation thread if the thread
/// can create a mount namespace.
pub(crate) const BASE: &str = "/dev/shm";
const PRIVATE_MARKER: &str = "/dev/shm/.squall";

/// Maximum number of inodes, which consume memory too.
const FILES_MAX: u64 = 1 << 20;

pub(crate) struct GuestFiles {
    /// The backing directory. Its `files` subdirectory is the overlay's upper layer.
    pub(crate) directory: PathBuf,
    pub(crate) created: CreationTime,
    pub(crate) timestamps: TimestampTable,
    _cpu: ReservedCpu,
    pub(crate) project_layers: Mutex<Option<Box<ProjectLayers>>>,
    /// The overlay through which guests see these files, if they are a shared bind mount that has one.
    pub(crate) view: OnceLock<Option<SharedView>>,
    durable: Mutex<DurableState>,
    /// Sends exec sessions to the guest that currently uses these files.
    pub(crate) exec_sender: Mutex<Option<mpsc::Sender<ExecSession>>>,
    /// The shared volumes of the guest that last used these files, if changes are tracked.
    pub(crate) volume_mounts: Mutex<Vec<VolumeMount>>,
    /// The guests that mount these files, if they are a shared volume.
    pub(crate) users: Mutex<VolumeUsers>,
    /// The volumes in these files that a container has mounted, by local path.
    pub(crate) volume_states: Mutex<BTreeMap<PathBuf, VolumeState>>,
    /// Whether the guest has created a symlink that may lead into /proc.
    pub(crate) has_procfs_symlink: AtomicBool,
    /// The host's boot ID, from the start of its first guest until a power loss.
    pub(crate) boot_id: Mutex<Option<String>>,
    /// What the last power loss discarded, here and in the mounted volumes.
    pub(crate) discarded: Mutex<Vec<DiscardedChange>>,
}

/// How far a volume has been initialized.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum VolumeState {
    /// Another image can still provide files. Holds the initial uid, gid and mode, to detect a
    /// guest's changes to them.
    Empty([u32; 3]),
    /// Only guests change the volume, even if they remove all its files.
    Initialized,
}

/// Creation time of a guest's file system since the Unix epoch: wall-clock and virtual.
#[derive(Clone, Copy)]
pub(crate) struct CreationTime {
    pub(crate) real: Timestamp,
    pub(crate) virtual_s: u64,
}

#[derive(Default)]
struct DurableState {
    /// The unsynced changes, if the host can lose power.
    tracker: Option<TreeTracker>,
    /// Capacity in bytes when no disk-full fault is active.
    size_bytes: u64,
    /// Whether a disk-full fault is active and enforced by the tmpfs size.
    is_full: bool,
    /// The error that prevented the last power loss from being applied.
    power_loss_error: Option<io::Error>,
    kept: Option<BTreeSet<PathBuf>>,
}

impl GuestFiles {
    /// Creates an empty file system. A failure to create its directory surfaces on first use.
    pub(crate) fn new() -> Self {
        let _ = unshare_mounts();
        let size_bytes = GuestLimits::default().disk_bytes;
        let process = std::process::id();
        // A directory has two links, and one more for each subdirectory.
        let existing = fs::metadata(BASE).map_or(0, |base| base.nlink().saturating_sub(2));
        let mut directories = (existing..u64::MAX)
            .map(|number| Path::new(BASE).join(format!("squall-{process:07}-{number:03}")));
        let is_new = |directory: &PathBuf| {
            let created = fs::DirBuilder::new().mode(0o700).create(directory); // private to the current user
            !created.is_err_and(|error| error.kind() == io::ErrorKind::AlreadyExists)
        };
        let directory = directories.find(is_new).unwrap_or_default();
        if has_private_mounts() {
            mount(&directory, true, size_bytes);
        }
        let state = DurableState { size_bytes, ..DurableState::default() };
        let real = fs::metadata(&directory)
            .map_or(Timestamp::MAX, |it| timestamp(it.mtime(), it.mtime_nsec()));
        Self {
            created: CreationTime { real, virtual_s: host_ns(libc::CLOCK_REALTIME) / S },
            directory,
            timestamps: TimestampTable::default(),
            _cpu: ReservedCpu::reserve(),
            project_layers: Mutex::default(),
            view: OnceLock::new(),
            durable: Mutex::new(state),
            exec_sender: Mutex::default(),
            volume_mounts: Mutex::default(),
            users: Mutex::default(),
            volume_states: Mutex::default(),
            has_procfs_symlink: AtomicBool::new(false),
            boot_id: Mutex::default(),
            discarded: Mutex::default(),
        }
    }

    /// Returns the files on a host's own disk.
    pub(crate) fn for_host(host: &Host) -> Arc<Self> {
        Self::downcast(host.disk.external_store(&|| Arc::new(Self::new())))
    }

    /// The external store of a simulated disk is always a `GuestFiles`.
    fn downcast(store: Arc<dyn ExternalStore>) -> Arc<Self> {
        let store: Arc<dyn std::any::Any + Send + Sync> = store;
        store.downcast().unwrap_or_else(|_| Arc::new(Self::new()))
    }

    /// Creates a directory in the overlay's upper layer if needed, and returns its path on the
    /// local machine.
    pub(crate) fn ensure_dir(&self, path: &str) -> io::Result<PathBuf> {
        // Unlike `fs::create_dir`, this does not depend on the local umask.
        GuestRoot::new(&self.directory)?.ensure_dir("files")?;
        GuestRoot::new(&self.layer())?.ensure_dir(path)
    }

    pub(crate) fn layer(&self) -> PathBuf {
        self.directory.join("files")
    }

    pub(crate) fn view(&self) -> Option<&SharedView> {
        self.view.get()?.as_ref().filter(|view| !view.is_wiped())
    }

    /// Sets the capacity. Without a dedicated tmpfs, the local file system's capacity applies.
    pub(crate) fn set_capacity(&self, size_bytes: u64) {
        let mut state = self.durable.lock();
        if state.size_bytes != size_bytes && !state.is_full {
            mount(&self.directory, false, size_bytes);
        }
        state.size_bytes = size_bytes;
    }

    /// Returns true if the guest has exhausted the blocks or inodes, other than through a disk-full
    /// fault.
    pub(crate) fn is_used_up(&self) -> bool {
        let stat = rustix::fs::statvfs(&self.directory);
        // An unlimited file system reports zero for both total and free.
        let is_over = |all, free| all > 0 && free == 0;
        let is_used_up = stat.is_ok_and(|stat| {
            is_over(stat.f_blocks, stat.f_bfree) || is_over(stat.f_files, stat.f_ffree)
        });
        is_used_up && !self.is_full()
    }

    /// Returns true if a disk-full fault is active and enforced by the kernel.
    pub(crate) fn is_full(&self) -> bool {
        self.durable.lock().is_full
    }

    /// Starts to track changes, unless those of an earlier process are still tracked. `discard` and
    /// `random` determine which changes survive a power loss.
    pub(crate) fn start_tracking(
        &self,
        discard: UnsyncedDiscard,
        random: SeededRandom,
    ) -> io::Result<()> {
        let mut state = self.durable.lock();
        if state.tracker.is_none() {
            state.tracker = Some(TreeTracker::new(&self.layer(), discard, random)?);
        }
        Ok(())
    }

    /// Records a change that is about to happen, if changes are tracked.
    pub(crate) fn record(&self, change: TreeChange) {
        let now_ns = host_ns(libc::CLOCK_MONOTONIC);
        self.volume_mounts.lock().iter().for_each(|mount| mount.record(now_ns, &change));
        if let Some(tracker) = &mut self.durable.lock().tracker {
            tracker.record(now_ns, change);
        }
    }

    pub(crate) fn has_unsynced_changes(&self, now_ns: u64) -> bool {
        self.durable.lock().tracker.as_mut().is_some_and(|it| it.has_unsynced_changes(now_ns))
    }

    /// Reverts and returns the changes that do not survive a power loss at `now_ns`, and stops
    /// tracking.
    pub(crate) fn revert_unsynced_changes(&self, now_ns: u64) -> Vec<DiscardedChange> {
        let mut state = self.durable.lock();
        let Some(tracker) = state.tracker.take() else { return Vec::new() };
        self.view().inspect(|view| view.unmount());
        let scratch = self.directory.join("undo");
        let reverted = fs::create_dir(&scratch).and_then(|()| tracker.lose_power(now_ns, &scratch));
        state.power_loss_error = remove_all(&scratch).err();
        let RollbackOutcome { copies, discarded } = reverted.unwrap_or_else(|error| {
            state.power_loss_error = Some(error);
            RollbackOutcome::default()
        });
        for (original, copy) in copies {
            self.timestamps.insert(copy, self.timestamps.entry(original));
        }
        discarded
    }

    /// Applies the file removals since the last start. No guest may be running. Fails if a power
    /// loss could not be applied.
    pub(crate) fn apply_pending_faults(&self) -> io::Result<()> {
        let mut state = self.durable.lock();
        if let Some(kept) = state.kept.take() {
            if let Some(tracker) = &mut state.tracker {
                tracker.record(0, TreeChange::Commit); // removed files must not reappear
            }
            crate::rootfs::reset_layer(&self.layer(), Path::new("/"), &kept)?;
            self.volume_states.lock().retain(|path, _| path.symlink_metadata().is_ok());
        }
        state.power_loss_error.take().map_or(Ok(()), Err)
    }
}

impl ExternalStore for GuestFiles {
    fn lose_power(&self) {
        let now_ns = host_ns(libc::CLOCK_MONOTONIC);
        let mut discarded = self.revert_unsynced_changes(now_ns);
        discarded.extend(self.volume_mounts.lock().iter().flat_map(|it| it.lose_power(now_ns)));
        *self.discarded.lock() = discarded;
        *self.boot_id.lock() = None;
    }

    fn set_full(&self, is_full: bool) {
        if is_full {
            self.record(TreeChange::Commit); // removed files must not count as used space
        }
        let used = rustix::fs::statvfs(&self.directory)
            .map_or(0, |stat| (stat.f_blocks - stat.f_bfree) * stat.f_frsize);
        // Each write must be failed individually without a dedicated tmpfs, and on an empty one,
        // because a size of 0 means unlimited.
        let is_full = is_full && used > 0;
        let size = if is_full { used } else { self.durable.lock().size_bytes };
        let is_resized = mount(&self.directory, false, size);
        self.durable.lock().is_full = is_full && is_resized;
    }

    fn keep(&self, directories: &[String]) {
        let directories: BTreeSet<PathBuf> = directories.iter().map(PathBuf::from).collect();
        let mut state = self.durable.lock();
        let kept = match state.kept.take() {
            None => directories,
            // Keep only the directories that both calls kept.
            Some(before) => before.intersection(&directories).cloned().collect(),
        };
        state.kept = Some(kept);
    }
}

impl Drop for GuestFiles {
    fn drop(&mut self) {
        if unmount(&self.directory, UnmountFlags::DETACH).is_err() {
            let _ = remove_all(&self.directory);
        }
    }
}

/// Returns true if this thread has its own mount namespace, in which each disk is a tmpfs.
pub(crate) fn has_private_mounts() -> bool {
    Path::new(PRIVATE_MARKER).exists()
}

/// Returns the backing directory of the disk that contains a local path.
pub(crate) fn disk_mount_point(path: &Path) -> Option<PathBuf> {
    path.ancestors().find(|it| it.parent() == Some(Path::new(BASE))).map(Path::to_owned)
}

/// A shared volume of a host.
pub(crate) struct Volume {
    pub(crate) mount_point: PathBuf,
    /// The part of `files` that is mounted.
    pub(crate) subdirectory: String,
    pub(crate) files: Arc<GuestFiles>,
}

impl Volume {
    /// Creates the mounted directory if needed, and returns its path on the local machine.
    pub(crate) fn source(&self) -> io::Result<PathBuf> {
        self.files.ensure_dir(&self.subdirectory)
    }

    /// Returns the local path of the directory as guests see it. It differs from [`Self::source`] for an overlay.
    pub(crate) fn root(&self) -> io::Result<PathBuf> {
        let source = self.source()?;
        self.files.view().map_or(Ok(source), |view| Ok(view.mount(&self.subdirectory)?.to_owned()))
    }
}

pub(crate) fn volumes(host: &Host) -> impl Iterator<Item = Volume> {
    host.disk.volumes(&|| Arc::new(GuestFiles::new())).into_iter().map(|volume| Volume {
        mount_point: volume.directory.into(),
        subdirectory: volume.subdirectory,
        files: GuestFiles::downcast(volume.store),
    })
}

/// Returns the creation time of each of the host's volumes, keyed by device number.
pub(crate) fn volume_creation_times(
    host: &Host,
    store: &GuestFiles,
) -> BTreeMap<u64, CreationTime> {
    let mut times = BTreeMap::new();
    let mut earliest = store.created.real;
    for Volume { files, .. } in volumes(host) {
        // Without root, the volumes and the guest's own files are on one device.
        earliest = earliest.min(files.created.real);
        let created = CreationTime { real: earliest, ..files.created };
        times.extend(fs::metadata(&files.directory).map(|metadata| (metadata.dev(), created)));
    }
    times
}

/// Returns the creation time for the other devices. They include those of a shared overlay, whose files another guest
/// can have changed before `store` existed.
pub(crate) fn default_creation_time(host: &Host, store: &GuestFiles) -> CreationTime {
    let overlays = volumes(host).filter(|it| it.files.view().is_some());
    let real = overlays.map(|it| it.files.created.real).fold(store.created.real, Timestamp::min);
    CreationTime { real, ..store.created }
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
/// thread exits. Without the capability for that, the shared /dev/shm is used.
fn unshare_mounts() -> io::Result<()> {
    if has_private_mounts() {
        return Ok(());
    }
    crate::sys::unshare_mount_namespace()?;
    mount_change("/", MountPropagationFlags::REC | MountPropagationFlags::PRIVATE)?;
    rustix::mount::mount("tmpfs", BASE, "tmpfs", MountFlags::empty(), None)?;
    fs::write(PRIVATE_MARKER, "")
}
