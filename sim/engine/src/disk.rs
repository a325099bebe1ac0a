//! A host's disk and its mounted volumes: the simulated implementation of [`squall_host::disk`].
//!
//! A directory can be bind-mounted from another host's disk, as the containers of a pod share a
//! volume. The mount shares the files but has its own queue.
//!
//! Each host that mounts a volume has its own queue and speed for it, and all of them share its
//! files ([`SharedFiles`]). Volumes model storage on a server that never loses power.
//!
//! | module | contents |
//! |---|---|
//! | `queue` | the FIFO queue of operations and their timing |
//! | `file` | one file's contents; `squall-disk` determines what survives a power loss |
//! | `directory` | the file namespace and its metadata journal |
//! | `fault` | fault injection for operations |
//!
//! Out of scope: read caching, concurrent operations, volume server outages, and client-side
//! caching of volumes. An append to a volume models open, write and close, and NFS flushes on close
//! (nfs(5), "Close-to-open cache consistency").

mod directory;
mod fault;
mod file;
mod queue;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use squall_fault::SeededRandom;
use squall_fault::disk::{DiscardedChange, DiskOperation, DiskRule, DiskSpeed};
use squall_host::Mutex;
use squall_host::disk::{DiskDriver, DiskReply, DiskRequest, ExternalStore, SharedVolume};
use tokio::sync::oneshot;

use crate::errno;
use directory::{DiskFiles, normalize};
use queue::DiskQueue;

/// Capacity in bytes of a disk without a [`DiskSpeed`].
const CAPACITY: u64 = 1 << 30;

/// The files of a disk or volume, shared by all hosts that mount it.
pub(crate) type SharedFiles = Arc<Mutex<DiskFiles>>;

/// Creates an empty file system. A volume's file system belongs to no host.
pub(crate) fn new_shared_files(speed: Option<DiskSpeed>, is_volume: bool) -> SharedFiles {
    let capacity = speed.map_or(CAPACITY, |speed| speed.capacity_bytes);
    Arc::new(Mutex::new(DiskFiles::new(capacity, is_volume)))
}

/// The disks visible to a host: its own, followed by its mounts. A later mount hides the paths
/// below its mount point. Clones share the disks.
#[derive(Clone)]
pub(crate) struct SimulatedDisk(Arc<Mutex<Vec<DiskQueue>>>);

/// Returns the index of the disk that contains a normalized path.
fn find_disk(disks: &[DiskQueue], path: &str) -> usize {
    let found = disks.iter().rposition(|disk| disk.strip_mount_point(path).is_some());
    found.unwrap_or(0)
}

impl SimulatedDisk {
    pub(crate) fn new(speed: Option<DiskSpeed>, random: SeededRandom) -> Self {
        let local = DiskQueue::new(speed, random, new_shared_files(speed, false), None);
        Self(Arc::new(Mutex::new(vec![local])))
    }

    /// Mounts the directory `subdirectory` of a volume at `directory`.
    pub(crate) fn mount(
        &self,
        directory: &str,
        files: &SharedFiles,
        subdirectory: &str,
        speed: Option<DiskSpeed>,
        random: SeededRandom,
    ) {
        let mount = (normalize(directory), normalize(subdirectory));
        let volume = DiskQueue::new(speed, random, files.clone(), Some(mount));
        self.0.lock().push(volume);
    }

    /// Returns the files and speed of the host's own disk, for use in bind mounts.
    pub(crate) fn local_disk(&self) -> (SharedFiles, Option<DiskSpeed>) {
        let local = &self.0.lock()[0];
        (local.files.clone(), local.speed)
    }

    pub(crate) fn set_rules(&self, rules: &[DiskRule]) {
        self.for_each_disk(|disk| disk.set_rules(rules.to_vec()));
    }

    /// Moves the files of `other`'s own disk to this disk, leaving `other` empty.
    pub(crate) fn take_over(&self, other: &Self) {
        let source = other.local_disk().0;
        let empty = DiskFiles::new(source.lock().capacity, false);
        let files = std::mem::replace(&mut *source.lock(), empty);
        *self.local_disk().0.lock() = files;
    }

    /// Deletes everything on the host's own disk except `directories` and their contents. Mounts
    /// are not affected.
    pub(crate) fn retain_directories(&self, directories: &[String]) {
        self.local_disk().0.lock().retain_directories(directories);
    }

    /// Creates files that are durable immediately. Existing files are not overwritten.
    pub(crate) fn install_files(&self, files: &[(String, Bytes)]) {
        let disks = self.0.lock();
        for (path, data) in files {
            let path = normalize(path);
            let disk = &disks[find_disk(&disks, &path)];
            disk.files.lock().install_file(disk.to_disk_path(path), data);
        }
    }

    /// Returns the next newly required time at which to call [`SimulatedDisk::on_timer`]. Each time
    /// is returned once; call this until it returns `None`.
    pub(crate) fn take_timer(&self) -> Option<u64> {
        self.0.lock().iter_mut().find_map(DiskQueue::take_timer)
    }

    /// Completes the operations that are due.
    pub(crate) fn on_timer(&self) {
        self.for_each_disk(DiskQueue::on_timer);
    }

    pub(crate) fn cancel_pending(&self) {
        self.for_each_disk(DiskQueue::cancel_pending);
    }

    /// Simulates power loss on this host. Volumes keep their data, unless they are bind mounts of
    /// this host's own disk.
    pub(crate) fn lose_power(&self) {
        let mut disks = self.0.lock();
        disks[1..].iter_mut().for_each(DiskQueue::cancel_pending);
        disks[0].lose_power();
    }

    /// Removes and returns the changes that the last power loss discarded.
    pub(crate) fn take_discarded(&self) -> Vec<DiscardedChange> {
        std::mem::take(&mut self.local_disk().0.lock().discarded)
    }

    /// Declares that this disk will not lose power for the rest of the run.
    pub(crate) fn disable_power_loss(&self) {
        self.0.lock()[0].may_lose_power = false;
    }

    fn for_each_disk(&self, change: impl FnMut(&mut DiskQueue)) {
        self.0.lock().iter_mut().for_each(change);
    }
}

impl DiskDriver for SimulatedDisk {
    fn execute(&self, mut request: DiskRequest) -> BoxFuture<'static, io::Result<DiskReply>> {
        let mut disks = self.0.lock();
        let mut disk = None;
        for path in paths(&mut request) {
            *path = normalize(path);
            let found = find_disk(&disks, path);
            if *disk.get_or_insert(found) != found {
                return Box::pin(ready(Err(errno(libc::EXDEV))));
            }
        }
        let is_list = matches!(request, DiskRequest::List(_));
        let (sender, receiver) = oneshot::channel();
        disks[disk.unwrap_or(0)].submit(request, sender);
        Box::pin(async move {
            match receiver.await {
                // A missing directory lists as empty.
                Ok(Err(error)) if is_list && error.raw_os_error() == Some(libc::ENOENT) => {
                    Ok(DiskReply::Names(Vec::new()))
                }
                Ok(reply) => reply,
                Err(_) => Err(errno(libc::EIO)), // a request is dropped only if its process has exited
            }
        })
    }

    fn volumes(&self, new: &dyn Fn() -> Arc<dyn ExternalStore>) -> Vec<SharedVolume> {
        let disks = self.0.lock();
        let volumes = disks.iter().filter_map(|disk| {
            let (directory, subdirectory) = disk.mount.clone()?;
            let mut files = disk.files.lock();
            files.is_volume.then(|| SharedVolume {
                directory,
                subdirectory,
                store: files.external_store(new),
            })
        });
        volumes.collect()
    }

    fn has_fault(&self) -> bool {
        let disks = self.0.lock();
        let mut rules = disks[0].rules.iter();
        rules.any(|rule| rule.operations != [DiskOperation::Sync])
    }

    fn may_lose_power(&self) -> bool {
        self.0.lock()[0].may_lose_power
    }

    fn external_store(&self, new: &dyn Fn() -> Arc<dyn ExternalStore>) -> Arc<dyn ExternalStore> {
        self.local_disk().0.lock().external_store(new)
    }
}

/// Returns the paths in a request.
fn paths(request: &mut DiskRequest) -> impl Iterator<Item = &mut String> {
    let paths = match request {
        DiskRequest::Rename(from, to) => [Some(from), Some(to)],
        DiskRequest::Append(path, _)
        | DiskRequest::Sync(path, _)
        | DiskRequest::Read(path)
        | DiskRequest::Truncate(path, _)
        | DiskRequest::Remove(path)
        | DiskRequest::List(path)
        | DiskRequest::SimulateAccess(_, path, _) => [Some(path), None],
    };
    paths.into_iter().flatten()
}
