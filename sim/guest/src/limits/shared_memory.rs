//! Measures the memory of a sandbox that belongs to no single process: tmpfs files, memfds, and
//! System V segments. Anonymous shared mappings are converted to memfds (see `mmap`).

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Seek, read_to_string};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{FlockOperation, flock, fstatvfs};

use super::Limits;
use crate::fd;
use crate::processes::GuestProcess;
use crate::safe_open::GuestRoot;

pub(crate) struct SharedMemory {
    /// The root of each tmpfs mount, by device number.
    mounts: BTreeMap<u64, File>,
    /// Our own open file descriptions of the guest's memfds.
    memfds: Vec<File>,
    /// The sandbox's /proc/sysvipc/shm, once it has created a segment.
    pub(crate) system_v_table: Option<File>,
}

impl Limits {
    /// Returns true if a guest path, which need not exist, is on a tmpfs mount of the container.
    pub(crate) fn is_on_tmpfs(&self, process: &GuestProcess, path: &Path) -> bool {
        let mounts = &self.memory.shared.mounts;
        if mounts.len() <= 1 {
            return false; // only /dev/shm, which callers recognize by its path
        }
        let root = GuestRoot::for_process(process.pid);
        let ids =
            root.ok().and_then(|root| path.ancestors().find_map(|it| root.mount_ids(it, true)));
        ids.is_some_and(|(device, _)| mounts.contains_key(&device))
    }

    /// Returns true if an `f_fsid` from statfs(2) is that of a tmpfs mount of the container.
    pub(crate) fn is_tmpfs_id(&self, id: u64) -> bool {
        let mut mounts = self.memory.shared.mounts.values();
        id != 0 && mounts.any(|root| fstatvfs(root).is_ok_and(|stat| stat.f_fsid == id))
    }
}

impl SharedMemory {
    /// Opens /dev/shm and the other tmpfs mounts of a process that has not run yet.
    pub(super) fn new<'a>(pid: i32, tmpfs: impl Iterator<Item = &'a str>) -> Self {
        let root = GuestRoot::for_process(pid).ok();
        let mount = |path: &str| {
            let directory = root.as_ref()?.open(Path::new(path)).ok()?;
            Some((directory.metadata().ok()?.dev(), directory))
        };
        let mounts = tmpfs.chain(["/dev/shm"]).filter_map(mount);
        Self { mounts: mounts.collect(), memfds: Vec::new(), system_v_table: None }
    }

    /// Counts a new memfd until the guest has closed and unmapped it. To detect that, we lock the
    /// guest's open file description: the kernel releases the lock with the last reference.
    pub(crate) fn track_memfd(&mut self, guest_file: &OwnedFd) {
        if self.memfds.len().is_power_of_two() {
            self.close_unused_memfds();
        }
        if flock(guest_file, FlockOperation::NonBlockingLockShared).is_ok() {
            self.memfds.extend(File::open(fd::link(guest_file)));
        }
    }

    /// Returns the ids of the existing System V segments.
    pub(crate) fn segment_ids(&self) -> Option<BTreeSet<i32>> {
        let id = |line: &str| line.split_whitespace().nth(1)?.parse().ok();
        Some(self.read_system_v_table()?.lines().filter_map(id).collect())
    }

    pub(super) fn bytes(&mut self) -> u64 {
        self.close_unused_memfds();
        let mounts = self.mounts.values().filter_map(|root| fstatvfs(root).ok());
        let mounts = mounts.map(|stat| (stat.f_blocks - stat.f_bfree) * stat.f_frsize);
        let memfds =
            self.memfds.iter().filter_map(|file| Some(file.metadata().ok()?.blocks() * 512));
        mounts.chain(memfds).chain(self.system_v_bytes()).sum()
    }

    fn close_unused_memfds(&mut self) {
        self.memfds.retain(|file| flock(file, FlockOperation::NonBlockingLockExclusive).is_err());
    }

    fn system_v_bytes(&self) -> Option<u64> {
        const RSS_COLUMN: usize = 14; // followed by the swapped bytes
        let table = self.read_system_v_table()?;
        let sizes = table.lines().flat_map(|line| line.split_whitespace().skip(RSS_COLUMN).take(2));
        Some(sizes.filter_map(|bytes| bytes.parse::<u64>().ok()).sum())
    }

    fn read_system_v_table(&self) -> Option<String> {
        let mut file = self.system_v_table.as_ref()?;
        file.rewind().ok()?;
        read_to_string(file).ok()
    }
}
