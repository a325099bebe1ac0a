//! Deterministic device and inode numbers. The real ones depend on the kernel's history and on the
//! disk, so a guest sees numbers assigned in order of first use. System files also appear owned by
//! root when root is not mapped into the user namespace.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::filesystem::CreationTime;

/// The overflow uid: the owner shown for IDs that are not mapped into a user namespace
/// (user_namespaces(7)).
const OVERFLOW_UID: u32 = 65_534;

/// The state that makes `stat` results deterministic.
#[derive(Default)]
pub(crate) struct FileMetadata {
    pub(crate) ids: VirtualIds,
    /// Virtual realtime in nanoseconds of each file's last `chmod` or `utime`, keyed by device and
    /// inode.
    pub(crate) touched: BTreeMap<(u64, u64), u64>,
    /// Creation time of each volume, keyed by device number.
    pub(crate) volume_creation_times: BTreeMap<u64, CreationTime>,
    /// The container's bind-mounted directories.
    pub(crate) mounted: Vec<PathBuf>,
    pub(crate) is_bind_mount_by_device: BTreeMap<u64, bool>,
}

#[derive(Default)]
pub(crate) struct VirtualIds {
    /// Whether the local machine's root user is unmapped in the user namespace, so that its files
    /// show the overflow uid.
    is_root_unknown: bool,
    /// Real device numbers (`st_dev`), in order of first use.
    devices: Vec<u64>,
    /// Virtual inode numbers, keyed by real device and inode number.
    inodes: BTreeMap<(u64, u64), u64>,
}

impl VirtualIds {
    pub(crate) fn new(is_root_unknown: bool) -> Self {
        Self { is_root_unknown, ..Self::default() }
    }

    /// Maps a real uid or gid to the one that the guest sees.
    pub(crate) fn owner(&self, real: u32) -> u32 {
        if self.is_root_unknown && real == OVERFLOW_UID { 0 } else { real }
    }

    /// Maps a real device number to the one that the guest sees.
    pub(crate) fn device(&mut self, real: u64) -> u64 {
        const FIRST: usize = 40;
        let known = self.devices.iter().position(|own| *own == real);
        let index = known.unwrap_or_else(|| {
            self.devices.push(real);
            self.devices.len() - 1
        });
        (FIRST + index) as u64
    }

    /// Maps a real inode number on a device to the one that the guest sees.
    pub(crate) fn inode(&mut self, system: u64, real: u64) -> u64 {
        const FIRST: usize = 1_000;
        let next = (FIRST + self.inodes.len()) as u64;
        *self.inodes.entry((system, real)).or_insert(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn virtual_device_and_inode_numbers_are_assigned_in_order_of_first_use() {
        let mut numbers = VirtualIds::default();
        assert_eq!([65, 9, 65].map(|real| numbers.device(real)), [40, 41, 40]);
        let files = [(65, 7), (9, 7), (65, 7)];
        let shown = files.map(|(system, real)| numbers.inode(system, real));
        assert_eq!(shown, [1_000, 1_001, 1_000]);
    }
}
