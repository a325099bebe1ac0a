//! The file state of a running sandbox: metadata, change tracking, disk faults and synchronous fds.

pub(crate) mod history;
pub(crate) mod ids;
pub(crate) mod times;
pub(crate) mod write_budget;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_host::Host;

use crate::config::Config;
use crate::filesystem::{CreationTime, GuestFiles, default_creation_time, volume_creation_times};
use crate::processes::{ProcessId, Processes};
use crate::safe_open::GuestRoot;
use crate::userns::is_real_root;
use crate::{fd, proc};
use history::FileHistory;
use ids::VirtualIds;
use times::Timestamps;

/// Number of syscall stops between checks of whether a process still has a synchronous fd.
const STOPS_PER_FD_CHECK: u32 = 1_024;

pub(crate) struct Files {
    store: Arc<GuestFiles>,
    ids: VirtualIds,
    times: Timestamps,
    history: FileHistory,
    /// Whether a file operation has completed in this batch.
    has_operation: bool,
    /// Whether an operation or an intercepted write has changed a file in this batch.
    has_change: bool,
    /// Creation time of each volume, keyed by device number.
    volume_creation_times: BTreeMap<u64, CreationTime>,
    default_creation_time: CreationTime,
    /// The container's bind-mounted directories.
    mounted: Vec<PathBuf>,
    is_bind_mount_by_device: BTreeMap<u64, bool>,
    has_disk_fault: bool,
    tracks_changes: bool,
    /// For each process, the syscall stops until the next check for synchronous fds, or 0 if it has
    /// none.
    sync_fd_stops: Vec<u32>,
}

impl Files {
    pub(crate) fn new(
        config: &Config,
        host: &Host,
        store: Arc<GuestFiles>,
        times: Timestamps,
    ) -> Self {
        Self {
            ids: VirtualIds::new(config.mounts.image.is_none() && !is_real_root()),
            times,
            history: FileHistory::default(),
            has_operation: false,
            has_change: false,
            volume_creation_times: volume_creation_times(host, &store),
            default_creation_time: default_creation_time(host, &store),
            mounted: config.mounts.mounted(),
            is_bind_mount_by_device: BTreeMap::new(),
            has_disk_fault: false,
            tracks_changes: host.disk.may_lose_power(),
            sync_fd_stops: Vec::new(),
            store,
        }
    }

    /// Returns the writable layer, which outlives the sandbox.
    pub(crate) fn store(&self) -> &Arc<GuestFiles> {
        &self.store
    }

    pub(crate) fn ids(&mut self) -> &mut VirtualIds {
        &mut self.ids
    }

    /// Returns true while a disk fault is active. All file I/O then goes through the simulated disk.
    pub(crate) fn has_disk_fault(&self) -> bool {
        self.has_disk_fault
    }

    /// Returns true if file changes are recorded, because the host can lose power.
    pub(crate) fn tracks_changes(&self) -> bool {
        self.tracks_changes
    }

    pub(crate) fn times(&mut self) -> &mut Timestamps {
        &mut self.times
    }

    pub(crate) fn history(&mut self) -> &mut FileHistory {
        &mut self.history
    }

    /// Records a file operation, which ends the batch.
    pub(crate) fn on_operation(&mut self) {
        (self.has_operation, self.has_change) = (true, true);
    }

    pub(crate) fn on_write(&mut self) {
        self.has_change = true;
    }

    pub(crate) fn has_operation(&self) -> bool {
        self.has_operation
    }

    /// Returns true if the batch has changed a file. Its time must then elapse exactly.
    pub(crate) fn end_batch(&mut self) -> bool {
        self.has_operation = false;
        std::mem::take(&mut self.has_change)
    }

    /// Returns the time at which the file system on a device was created.
    pub(crate) fn creation_time(&self, device: u64) -> CreationTime {
        self.volume_creation_times.get(&device).copied().unwrap_or(self.default_creation_time)
    }

    /// Returns whether a device holds a bind-mounted directory, if that is known.
    pub(crate) fn is_bind_mount(&self, device: u64) -> Option<bool> {
        if self.mounted.is_empty() {
            Some(false)
        } else {
            self.is_bind_mount_by_device.get(&device).copied()
        }
    }

    /// Determines [`Self::is_bind_mount`] from the path of a file on the device, as process `pid`
    /// sees it.
    pub(crate) fn find_bind_mount(&mut self, pid: i32, path: Option<PathBuf>, device: u64) -> bool {
        let mount =
            |path: &Path, is_link| GuestRoot::for_process(pid).ok()?.mount_ids(path, is_link);
        let path: Option<PathBuf> = path.map(|path| path.components().collect()); // the name may be empty
        let found = path.and_then(|path| {
            let found = [false, true].into_iter().filter_map(|is_link| mount(&path, is_link));
            found.into_iter().find(|(id, _)| *id == device)
        });
        let Some((_, found)) = found else { return false };
        let mut mounts = self.mounted.iter().filter_map(|directory| mount(directory, false));
        let is_mounted = mounts.any(|(_, id)| id == found);
        self.is_bind_mount_by_device.insert(device, is_mounted);
        is_mounted
    }

    /// Checks for an active disk fault. When a fault starts, logs the memory-mapped files, which
    /// disk faults cannot affect.
    pub(crate) fn check_disk_fault(&mut self, host: &Host, processes: &Processes) {
        let had_fault = self.has_disk_fault;
        self.has_disk_fault = host.disk.has_fault();
        if self.has_disk_fault && !had_fault {
            for process in processes.live() {
                for path in shared_file_mappings(process.pid) {
                    host.out.line(&format!(
                        "squall: {} has memory-mapped {path}; disk faults do not affect that mapping",
                        process.program
                    ));
                }
            }
        }
    }

    pub(crate) fn report_unapplied_power_losses(&self, host: &Host) {
        for mount in self.store.volume_mounts.lock().iter() {
            if let Some(text) = mount.take_unapplied_power_loss() {
                host.out.report_note(&text);
            }
        }
    }

    /// Adds a new process, which has the fds of its parent.
    pub(crate) fn inherit_sync_fds(&mut self, parent: Option<ProcessId>) {
        self.sync_fd_stops.push(parent.map_or(0, |parent| self.sync_fd_stops[parent]));
    }

    pub(crate) fn on_sync_open(&mut self, process: ProcessId) {
        self.sync_fd_stops[process] = STOPS_PER_FD_CHECK;
    }

    pub(crate) fn may_have_sync_fd(&self, process: ProcessId) -> bool {
        self.sync_fd_stops[process] > 0
    }

    /// Counts a syscall stop of a process that may have a synchronous fd, and periodically checks
    /// whether it still has one.
    pub(crate) fn count_sync_fd_stop(&mut self, processes: &Processes, process: ProcessId) {
        self.sync_fd_stops[process] -= 1;
        if self.may_have_sync_fd(process) {
            return;
        }
        let mut files =
            fd::list(processes[process].pid).filter_map(|(fd, _)| processes[process].dup_fd(fd));
        if files.any(|file| fd::has_flag(file, libc::O_DSYNC)) {
            self.on_sync_open(process);
        }
    }
}

/// Returns the path if it is on the disk, that is, absolute and outside /dev, /proc and /sys. The
/// SDK library is exempt too, because a failure to load it would discard messages. So are memfds.
pub(crate) fn on_disk(path: PathBuf) -> Option<PathBuf> {
    let exempt = ["/dev", "/proc", "/sys", squall_antithesis::LIBRARY_PATH];
    let is_elsewhere = exempt.iter().any(|prefix| path.starts_with(prefix))
        || path.as_os_str().as_encoded_bytes().starts_with(b"/memfd:");
    (path.is_absolute() && !is_elsewhere).then_some(path)
}

/// Returns the disk files that a process has mapped with `MAP_SHARED`, as databases do.
fn shared_file_mappings(pid: i32) -> BTreeSet<String> {
    let shared = proc::mappings(pid).into_iter();
    let shared = shared.filter(|mapping| mapping.permissions.ends_with('s'));
    let files = shared.filter(|mapping| on_disk(mapping.path.as_str().into()).is_some());
    files.map(|mapping| mapping.path).collect()
}
