//! Stores each pod-local volume in one directory on the pod's host.
//!
//! The first container and the init containers before it run on that host. Other containers have
//! their own disk. Every other mount of a volume is bound to that directory, so that all containers
//! see the same files.

use std::collections::BTreeSet;

use crate::plan::{PodContainer, PodMount, PodTemplate};

impl PodTemplate {
    /// Returns the directory on the pod's host that stores a volume. If a container on that host
    /// mounts the volume, its mount point is used, which avoids a bind mount.
    pub(super) fn backing_dir(&self, volume: &str) -> String {
        let mut mounts = self.on_machine().flat_map(own_mounts);
        let found = mounts.find(|mount| mount.volume == volume);
        found.map_or_else(
            || format!("/var/lib/kubelet/volumes/{volume}"),
            |mount| mount.directory.clone(),
        )
    }

    /// Returns the sorted backing directories of all volumes, which outlive the containers.
    pub(super) fn backing_dirs(&self) -> Vec<String> {
        let mounts = self.init.iter().chain(&self.containers);
        let volumes: BTreeSet<&str> =
            mounts.flat_map(own_mounts).map(|mount| mount.volume.as_str()).collect();
        let homes: BTreeSet<String> = volumes.into_iter().map(|of| self.backing_dir(of)).collect();
        homes.into_iter().collect()
    }

    /// Returns the bind mounts within the pod's host, as mount point and backing directory.
    pub(super) fn host_bind_mounts(&self) -> BTreeSet<(String, String)> {
        let directories = self.on_machine().flat_map(|one| self.bind_mounts(one));
        directories.filter(|(directory, home)| directory != home).collect()
    }

    /// Returns a container's mount points, each with its backing directory on the pod's host.
    pub(super) fn bind_mounts(&self, container: &PodContainer) -> Vec<(String, String)> {
        let mounts = own_mounts(container);
        mounts.map(|mount| (mount.directory.clone(), self.backing_dir(&mount.volume))).collect()
    }

    /// Returns the containers that run on the pod's host, starting with the first main container.
    fn on_machine(&self) -> impl Iterator<Item = &PodContainer> {
        let inits = self.init.iter().filter(|init| !init.sidecar);
        self.containers.first().into_iter().chain(inits)
    }
}

/// Returns a container's mounts of volumes that are not shared with other pods.
fn own_mounts(container: &PodContainer) -> impl Iterator<Item = &PodMount> {
    let mounts = container.mounts.iter();
    mounts.filter(|mount| mount.shared.is_none())
}
