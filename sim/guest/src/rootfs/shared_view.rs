//! Shows the large parts of a shared bind mount, such as `node_modules`, without copying them.
//!
//! The volume holds the frozen entries, and is the upper layer of an overlay on the project's directory. The kernel
//! keeps one overlay coherent, but not two with the same upper layer, so the simulation thread mounts it for all guests.

use std::ffi::CString;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use rustix::mount::{MountFlags, UnmountFlags, mount, mount_bind, unmount};
use rustix::process::{getegid, geteuid};
use squall_host::Mutex;
use squall_view::{EntryKind, Tree};

use super::{overlay_options, project};
use crate::filesystem::{GuestFiles, has_private_mounts};
use crate::userns::is_real_root;

/// Where the layers are while the overlay is being mounted. Guests see these paths, so they must not vary.
const LAYERS: [&str; 3] = ["/dev/shm/volume", "/dev/shm/whiteouts", "/dev/shm/project"];

/// The uid and gid that a user namespace shows for unmapped ones. They are also those of `nobody`.
const OVERFLOW_ID: u32 = 65_534;

pub(crate) struct SharedView {
    /// The directories of [`LAYERS`].
    layers: [PathBuf; 3],
    mount_point: PathBuf,
    is_mounted: Mutex<bool>,
    is_wiped: AtomicBool,
}

impl SharedView {
    /// Returns `None` if `tree` must be copied, because all of it is in memory, or an overlay cannot show it.
    pub(super) fn new(tree: &Tree, volume: &GuestFiles) -> io::Result<Option<Self>> {
        if tree.is_complete() || !has_private_mounts() || !can_be_lower_layer(tree) {
            return Ok(None);
        }
        let whiteouts = volume.directory.join("whiteouts");
        project::write_whiteouts(tree, &whiteouts)?;
        fs::create_dir_all(volume.directory.join("work"))?;

        let mount_point = volume.directory.with_extension("view");
        fs::create_dir_all(&mount_point)?;
        let layers = [volume.directory.clone(), whiteouts, tree.root.clone()];
        Ok(Some(Self {
            layers,
            mount_point,
            is_mounted: Mutex::new(false),
            is_wiped: false.into(),
        }))
    }

    /// Mounts the overlay unless it is mounted, and returns its path. `subdirectory` is the upper layer in the volume.
    pub(crate) fn mount(&self, subdirectory: &str) -> io::Result<&Path> {
        let mut is_mounted = self.is_mounted.lock();
        if *is_mounted {
            return Ok(&self.mount_point);
        }

        let [volume, whiteouts, project] = LAYERS;
        let upper = format!("{volume}/files{subdirectory}");
        let options =
            overlay_options(&format!("{whiteouts}:{project}"), &upper, &format!("{volume}/work"));
        let options = CString::new(options)?;
        let bound = self.layers.iter().zip(LAYERS).try_for_each(|(from, to)| {
            fs::create_dir_all(to)?;
            Ok::<_, io::Error>(mount_bind(from, to)?)
        });
        let mounted = bound.and_then(|()| {
            Ok(mount("overlay", &self.mount_point, "overlay", MountFlags::NODEV, &*options)?)
        });
        // The overlay has its own references to the layers.
        for layer in LAYERS {
            let _ = unmount(layer, UnmountFlags::DETACH);
        }

        let path = self.layers[2].display();
        mounted.map_err(|error| {
            io::Error::other(format!("cannot mount an overlay on {path}: {error}"))
        })?;
        *is_mounted = true;
        Ok(&self.mount_point)
    }

    /// Removes the project's files. Guests then use the volume itself.
    pub(crate) fn wipe(&self) {
        self.unmount();
        self.is_wiped.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_wiped(&self) -> bool {
        self.is_wiped.load(Ordering::Relaxed)
    }

    /// Must precede a direct change of the upper layer, which a mounted overlay would not notice.
    pub(crate) fn unmount(&self) {
        if std::mem::take(&mut *self.is_mounted.lock()) {
            let _ = unmount(&self.mount_point, UnmountFlags::DETACH);
        }
    }
}

impl Drop for SharedView {
    fn drop(&mut self) {
        self.unmount();
    }
}

/// An overlay does not cross mount points. In a user namespace, it cannot change the files of other users.
fn can_be_lower_layer(tree: &Tree) -> bool {
    let device = tree.entries.values().next().map(|root| root.metadata.dev());
    let mut live = tree.entries.iter().filter(|(_, it)| matches!(it.kind, EntryKind::Live));
    live.all(|(path, entry)| {
        Some(entry.metadata.dev()) == device
            && (is_real_root() || is_own(&tree.local_path(path)).unwrap_or(false))
    })
}

/// Returns true if a file, or a directory and all its contents, belong to the current user and group.
fn is_own(path: &Path) -> io::Result<bool> {
    let mut pending = vec![(path.to_owned(), path.symlink_metadata()?)];
    while let Some((path, metadata)) = pending.pop() {
        let ids = [metadata.uid(), metadata.gid()];
        if ids != [geteuid().as_raw(), getegid().as_raw()] || ids.contains(&OVERFLOW_ID) {
            return Ok(false);
        }
        if metadata.is_dir() {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                pending.push((entry.path(), entry.metadata()?));
            }
        }
    }
    Ok(true)
}
