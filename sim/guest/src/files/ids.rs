//! Deterministic device and inode numbers. The real ones depend on the kernel's history and on the
//! disk, so a guest sees numbers assigned in order of first use. System files also appear owned by
//! root when root is not mapped into the user namespace.

use std::collections::BTreeMap;

/// The overflow uid: the owner shown for IDs that are not mapped into a user namespace
/// (user_namespaces(7)).
const OVERFLOW_UID: u32 = 65_534;

/// Identifies a file within a sandbox. IDs are assigned in order of first use, so their order does
/// not depend on the local machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId(usize);

#[derive(Default)]
pub(crate) struct VirtualIds {
    /// Whether the local machine's root user is unmapped in the user namespace, so that its files
    /// show the overflow uid.
    is_root_unmapped: bool,
    /// Real device numbers (`st_dev`), in order of first use.
    devices: Vec<u64>,
    /// File IDs, keyed by real device and inode number.
    files: BTreeMap<(u64, u64), FileId>,
    /// The inode numbers that the guest has seen.
    inodes: BTreeMap<FileId, u64>,
}

impl VirtualIds {
    pub(crate) fn new(is_root_unmapped: bool) -> Self {
        Self { is_root_unmapped, ..Self::default() }
    }

    /// Maps a real uid or gid to the one that the guest sees.
    pub(crate) fn owner(&self, real: u32) -> u32 {
        if self.is_root_unmapped && real == OVERFLOW_UID { 0 } else { real }
    }

    /// Maps a real device number to the one that the guest sees.
    pub(crate) fn device(&mut self, real: u64) -> u64 {
        const FIRST: usize = 40;
        let known = self.devices.iter().position(|other| *other == real);
        let index = known.unwrap_or_else(|| {
            self.devices.push(real);
            self.devices.len() - 1
        });
        (FIRST + index) as u64
    }

    /// Maps a real inode number on a device to the one that the guest sees.
    pub(crate) fn inode(&mut self, device: u64, real: u64) -> u64 {
        const FIRST: usize = 1_000;
        let next = (FIRST + self.inodes.len()) as u64;
        let file = self.file(device, real);
        *self.inodes.entry(file).or_insert(next)
    }

    /// Returns the ID of the file with a real device and inode number.
    pub(crate) fn file(&mut self, device: u64, inode: u64) -> FileId {
        let next = FileId(self.files.len());
        *self.files.entry((device, inode)).or_insert(next)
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
        let shown = files.map(|(device, real)| numbers.inode(device, real));
        assert_eq!(shown, [1_000, 1_001, 1_000]);
    }
}
