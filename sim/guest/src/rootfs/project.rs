//! Writes the frozen view of a project directory, as the lower layers of an overlay or as the initial
//! contents of a volume.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown, lchown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{
    AtFlags, CWD, FileType, Mode, Timespec, Timestamps, futimens, mknodat, utimensat,
};
use squall_view::{Entry, EntryKind, Tree};

use crate::filesystem::{GuestFiles, remove_all};
use crate::safe_open::set_opaque;
use crate::snapshot::{copy_directory, copy_file};
use crate::userns::is_real_root;

/// The modification time of every entry, 2000-01-01, in Unix seconds. Real times depend on the
/// checkout.
const MODIFIED_S: i64 = 946_684_800;

/// The lower layers that hold the trees of one guest. Their file system is separate from the guest's,
/// so disk faults do not affect it.
pub(crate) struct ProjectLayers {
    pub(super) disk: GuestFiles,
    /// The roots of the trees that have been written. An index is the name of a layer.
    roots: Vec<PathBuf>,
}

impl ProjectLayers {
    pub(super) fn new() -> Self {
        Self { disk: GuestFiles::new(), roots: Vec::new() }
    }

    /// Returns the lower layers that show a tree, uppermost first. `overlay` is unique in a sandbox.
    pub(super) fn prepare(&mut self, tree: &Tree, overlay: usize) -> io::Result<Vec<PathBuf>> {
        let known = self.roots.iter().position(|root| *root == tree.root);
        let frozen = self.disk.directory.join(known.unwrap_or(self.roots.len()).to_string());
        if known.is_none() {
            self.roots.push(tree.root.clone());
            fs::create_dir(&frozen)?;
            write_layer(tree, &frozen)?;
        }
        if tree.is_complete() {
            return Ok(vec![frozen]);
        }
        // Whiteouts in the uppermost layer would change the sizes of its directories.
        let whiteouts = self.disk.directory.join(format!("whiteouts-{overlay}"));
        write_whiteouts(tree, &whiteouts)?;
        Ok(vec![frozen, whiteouts, tree.root.clone()])
    }
}

/// Copies a tree, including its live entries, to the empty directory `volume`.
pub(super) fn write_volume(tree: &Tree, volume: &Path) -> io::Result<()> {
    create_entries(tree, volume, |_, _| Ok(()))?;
    for (path, Entry { kind, metadata }) in &tree.entries {
        let local = tree.local_path(path);
        let copy = volume.join(path);
        match kind {
            EntryKind::Live if metadata.is_dir() => {
                fs::create_dir_all(&copy)?;
                copy_directory(&local, &copy)?;
            }
            EntryKind::Live if metadata.is_file() => drop(copy_file(&local, &copy)?),
            _ => {}
        }
    }
    frozen_entries(tree).try_for_each(|(path, entry)| set_ownership(&volume.join(path), entry))
}

/// Writes the frozen entries to the empty directory `volume`, which is the upper layer of an overlay on the tree.
pub(super) fn write_upper_layer(tree: &Tree, volume: &Path) -> io::Result<()> {
    write_layer(tree, volume)?;

    let live = tree.entries.iter().filter(|(_, it)| matches!(it.kind, EntryKind::Live));
    let merged = BTreeSet::from_iter(live.flat_map(|(path, _)| path.ancestors()));
    for (path, entry) in frozen_entries(tree) {
        if entry.metadata.is_dir() && !merged.contains(path) {
            // Only an opaque directory can be renamed. Its contents are the same if the kernel cannot mark it.
            let _ = set_opaque(&volume.join(path));
        }
    }
    Ok(())
}

fn write_layer(tree: &Tree, layer: &Path) -> io::Result<()> {
    let time = Timespec { tv_sec: MODIFIED_S, tv_nsec: 0 };
    let times = Timestamps { last_access: time, last_modification: time };

    // Each run writes thousands of files, so their paths are resolved only once.
    create_entries(tree, layer, |file, metadata| {
        futimens(file, &times)?;
        if is_real_root() {
            fchown(file, Some(metadata.uid()), Some(metadata.gid()))?;
        }
        file.set_permissions(metadata.permissions())
    })?;

    let mut others = frozen_entries(tree).filter(|(_, entry)| !entry.metadata.is_file());
    others.try_for_each(|(path, entry)| {
        utimensat(CWD, layer.join(path), &times, AtFlags::SYMLINK_NOFOLLOW)?;
        set_ownership(&layer.join(path), entry)
    })
}

/// Creates the frozen entries, and passes each regular file to `finish`.
fn create_entries(
    tree: &Tree,
    root: &Path,
    finish: impl Fn(&File, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    tree.entries.iter().skip(1).try_for_each(|(path, entry)| match &entry.kind {
        EntryKind::Directory => fs::create_dir(root.join(path)),
        EntryKind::File(contents) => {
            let mut file = File::create(root.join(path))?;
            file.write_all(contents)?;
            finish(&file, &entry.metadata)
        }
        EntryKind::Symlink(target) => symlink(target, root.join(path)),
        EntryKind::Live => Ok(()),
    })
}

/// Creates a whiteout for each local entry that is hidden, or newer than the tree.
pub(super) fn write_whiteouts(tree: &Tree, layer: &Path) -> io::Result<()> {
    remove_all(layer)?;
    fs::create_dir(layer)?;
    for (directory, _) in frozen_entries(tree).filter(|(_, entry)| entry.metadata.is_dir()) {
        for entry in fs::read_dir(tree.local_path(directory)).into_iter().flatten() {
            let path = directory.join(entry?.file_name());
            if !tree.entries.contains_key(&path) {
                fs::create_dir_all(layer.join(directory))?;
                mknodat(CWD, layer.join(path), FileType::CharacterDevice, Mode::empty(), 0)?;
            }
        }
    }
    Ok(())
}

/// Returns children before their parents, whose modes can deny access to them.
fn frozen_entries(tree: &Tree) -> impl Iterator<Item = (&Path, &Entry)> {
    let entries = tree.entries.iter().rev().map(|(path, entry)| (path.as_path(), entry));
    entries.filter(|(_, entry)| !matches!(entry.kind, EntryKind::Live))
}

/// Without root, a guest sees the local user's files as root's, and the copies belong to that user.
fn set_ownership(path: &Path, Entry { metadata, .. }: &Entry) -> io::Result<()> {
    if is_real_root() {
        lchown(path, Some(metadata.uid()), Some(metadata.gid()))?;
    }
    if metadata.is_symlink() { Ok(()) } else { fs::set_permissions(path, metadata.permissions()) }
}
