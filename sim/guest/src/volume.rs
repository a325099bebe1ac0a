//! Power loss on the volumes that several containers share.
//!
//! Containers on one machine share the page cache of a local volume, so its unsynced changes are
//! reverted when the last running guest that mounts it loses power. In every other case they
//! survive, and the next guest that could read them reports this in a note.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_disk::WRITEBACK_NS;
use squall_disk::rollback::TreeChange;
use squall_fault::SeededRandom;
use squall_fault::disk::{DiscardedChange, UnsyncedDiscard};
use squall_host::Host;

use crate::filesystem::{GuestFiles, Volume, volumes};
use crate::safe_open::GuestRoot;

/// The subdirectory that the orchestrators mount. Any other volume is on a file server.
const LOCAL_VOLUME_DIRECTORY: &str = "/_data";

/// A shared volume, as one guest mounts it.
pub(crate) struct VolumeMount {
    /// The guest's backing directory, which identifies it across restarts.
    guest: PathBuf,
    /// The mount point, without symlinks.
    mount_point: PathBuf,
    subdirectory: PathBuf,
    files: Arc<GuestFiles>,
}

/// The guests that use a shared volume.
#[derive(Default)]
pub(crate) struct VolumeUsers {
    running: BTreeSet<PathBuf>,
    /// The time of each guest's last change, since the volume was last known to be durable.
    changed_at_ns: BTreeMap<PathBuf, u64>,
    /// The time and description of a power loss that has been neither applied nor reported.
    unapplied: Option<(u64, String)>,
}

impl VolumeMount {
    /// Starts to track the volumes of a guest whose first process, `pid`, has not run yet.
    pub(crate) fn track_all(
        host: &Host,
        guest: &GuestFiles,
        pid: i32,
        discard: UnsyncedDiscard,
        random: &mut SeededRandom,
    ) -> io::Result<Vec<Self>> {
        let mounts = volumes(host).map(|Volume { mount_point, subdirectory, files }| {
            files.apply_pending_faults()?;
            files.start_tracking(discard, random.branch())?;
            let root = GuestRoot::for_process(pid)?;
            let mount_point = root.real_path(&mount_point)?;
            files.users.lock().running.insert(guest.directory.clone());
            let subdirectory = Path::new("/").join(subdirectory);
            Ok(Self { guest: guest.directory.clone(), mount_point, subdirectory, files })
        });
        mounts.collect()
    }

    /// Records a change that the guest is about to make, given with the guest's paths.
    pub(crate) fn record(&self, now_ns: u64, change: &TreeChange) {
        let Some(change) = change.rebase(&self.mount_point, &self.subdirectory) else { return };
        if !change.is_sync() {
            let mut users = self.files.users.lock();
            let has_other_writer = users.changed_at_ns.keys().any(|guest| *guest != self.guest);
            if has_other_writer && !self.files.has_unsynced_changes(now_ns) {
                users.changed_at_ns.clear();
            }
            // Stores to a mapping can happen at any later time.
            let at_ns = if matches!(change, TreeChange::Map { .. }) { u64::MAX } else { now_ns };
            let changed_at_ns = users.changed_at_ns.entry(self.guest.clone()).or_default();
            *changed_at_ns = at_ns.max(*changed_at_ns);
        }
        self.files.record(change);
    }

    /// Handles the guest's exit.
    pub(crate) fn release(&self) {
        self.files.users.lock().running.remove(&self.guest);
    }

    /// Handles a power loss of the guest's host. Returns the discarded changes, with the guest's paths.
    pub(crate) fn lose_power(&self, now_ns: u64) -> Vec<DiscardedChange> {
        self.release();
        let mut users = self.files.users.lock();
        let is_local = self.subdirectory.starts_with(LOCAL_VOLUME_DIRECTORY);
        if is_local && users.running.is_empty() {
            // No guest has run since an unapplied power loss, so it can still take effect.
            let at_ns = users.unapplied.take().map_or(now_ns, |(at_ns, _)| at_ns);
            users.changed_at_ns.clear();
            let mut discarded = self.files.revert_unsynced_changes(at_ns);
            for change in &mut discarded {
                if let Ok(inside) = Path::new(&change.path).strip_prefix(&self.subdirectory) {
                    change.path = self.mount_point.join(inside).display().to_string();
                }
            }
            return discarded;
        }
        let changed_at_ns = users.changed_at_ns.remove(&self.guest);
        if changed_at_ns.is_some_and(|at_ns| now_ns.saturating_sub(at_ns) < WRITEBACK_NS)
            && self.files.has_unsynced_changes(now_ns)
        {
            let reason =
                if is_local { "another container was using" } else { "is on a file server" };
            let path = self.mount_point.display();
            let text = format!(
                "a power loss kept the unsynced changes in the volume {path}, which {reason}"
            );
            users.unapplied.get_or_insert((now_ns, text));
        }
        Vec::new()
    }

    /// Returns the description of a power loss that should have affected the volume, once.
    pub(crate) fn take_unapplied_power_loss(&self) -> Option<String> {
        self.files.users.lock().unapplied.take().map(|(_, text)| text)
    }
}
