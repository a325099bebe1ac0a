//! The pod sandbox: a host with an address and the pod's claimed volumes.
//!
//! A claim's volume is attached to one pod at a time. Another pod waits until that pod's object is
//! gone, as with a single-node volume ("Multi-Attach error"). All claims of a pod must come from
//! the same previous host, because a disk is inherited from only one.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use squall_container::hosts::{
    HostConfig, HostId, InheritedDirectories, NetworkAttachment, ResolverOptions, SharedDirectory,
};
use tokio::time::Instant;

use super::ControlPlane;
use super::pods::{ClusterPod, PodId};
use super::state::KubeState;
use super::volumes::MountSource;
use crate::plan::{PodMount, WorkloadKind};

/// The directory of a shared volume that `squall-guest` treats as a local disk on a power loss.
const LOCAL_VOLUME_DIRECTORY: &str = "/_data";

impl ControlPlane {
    /// Creates the pod's host if it has none.
    pub(super) async fn sandbox(&self, id: PodId) {
        let has_host = self.lock().pod(id).is_none_or(|pod| pod.host.is_some());
        if !has_host {
            self.when(|state| state.volumes_free(id)).await;
        }
        if let Some(pod) = self.lock().pod_mut(id) {
            pod.attached = true;
            pod.probed_since = Instant::now();
        }
        if has_host {
            return;
        }
        tokio::time::sleep(self.jittered(self.parameters.sandbox)).await;
        let address = self.until(|state| state.free_address(id)).await;
        self.change(|state| {
            let Some(spec) = state.network(id, address) else {
                return;
            };
            let host = self.manager.add_host(spec);
            for (directory, shared) in state.shared_volumes(id) {
                self.manager.mount(host, &directory, &shared);
            }
            if let Some(pod) = state.pod(id) {
                self.mount_volumes(state, pod, (host, host), pod.template.host_mounts());
            }
            self.manager.plug(host, true);
            state.assign_host(id, address, host);
        });
    }

    /// Mounts a pod's own volumes on `host`.
    pub(super) fn mount_volumes(
        &self,
        state: &KubeState,
        pod: &ClusterPod,
        (host, pod_host): (HostId, HostId),
        mounts: Vec<(&PodMount, MountSource)>,
    ) {
        for (mount, source) in mounts {
            match source {
                MountSource::Host(directory) => {
                    self.manager.bind(host, &mount.directory, pod_host, &directory);
                }
                MountSource::Shared => {
                    let volume = match state.claims_of(pod).get(&mount.volume) {
                        Some(claim) => format!("claim {}/{claim}", pod.namespace),
                        None => format!("pod {} {}", pod.uid, mount.volume),
                    };
                    let inside = format!("{LOCAL_VOLUME_DIRECTORY}/{}", mount.sub_path);
                    self.manager.mount(host, &mount.directory, &SharedDirectory { volume, inside });
                }
            }
        }
    }
}

impl KubeState {
    /// Returns a pod's claims, keyed by volume name.
    fn claims_of(&self, pod: &ClusterPod) -> BTreeMap<String, String> {
        let mut claims = pod.template.claims.clone();
        if let WorkloadKind::StatefulSet(set) = &self.owners[pod.owner].workload.kind {
            let templates = set.claims.iter();
            claims
                .extend(templates.map(|volume| (volume.clone(), format!("{volume}-{}", pod.name))));
        }
        claims
    }

    pub(super) fn volumes_free(&self, id: PodId) -> bool {
        let Some(pod) = self.pod(id) else { return true };
        let claims: Vec<String> = self.claims_of(pod).into_values().collect();
        let others = self.pods().filter(|other| other.id != id);
        let mut holders = others
            .filter(|other| other.namespace == pod.namespace)
            .filter(|other| other.attached && !other.finished());
        !holders.any(|other| {
            let other_claims = self.claims_of(other);
            other_claims.values().any(|claim| claims.contains(claim))
        })
    }

    fn free_address(&self, id: PodId) -> Option<Ipv4Addr> {
        self.nodes[self.pod(id)?.node?].addresses.next()
    }

    fn network(&self, id: PodId, address: Ipv4Addr) -> Option<HostConfig> {
        let pod = self.pod(id)?;
        let claims = self.claims_of(pod);
        let key = |claim: &String| (pod.namespace.clone(), claim.clone());
        let mut volumes = claims.values();
        let from = volumes.find_map(|claim| self.claims.get(&key(claim)).copied());
        let directories = pod.template.backing_dirs(|volume| claims.contains_key(volume));
        let namespace = &pod.namespace;
        Some(HostConfig {
            name: pod.hostname().to_owned(),
            address,
            cpu_limit: pod.template.containers.first().and_then(|c| c.cpu_limit),
            // The kubelet's resolv.conf with dnsPolicy ClusterFirst (Kubernetes docs,
            // dns-pod-service.md).
            resolver: ResolverOptions {
                search: vec![
                    format!("{namespace}.svc.cluster.local"),
                    "svc.cluster.local".to_owned(),
                    "cluster.local".to_owned(),
                ],
                ndots: 5,
            },
            volumes: from.map(|from| InheritedDirectories { from, directories }),
            place: NetworkAttachment::Anywhere,
        })
    }

    /// Returns the shared volumes of all containers that run on the pod's host.
    fn shared_volumes(&self, id: PodId) -> Vec<(String, SharedDirectory)> {
        let Some(pod) = self.pod(id) else {
            return Vec::new();
        };
        let mounts = (0..=pod.mains().start).flat_map(|index| &pod.container(index).mounts);
        mounts.filter_map(|mount| Some((mount.directory.clone(), mount.shared.clone()?))).collect()
    }

    fn assign_host(&mut self, id: PodId, address: Ipv4Addr, host: HostId) {
        let Some(pod) = self.pod_mut(id) else { return };
        pod.address = Some(address);
        pod.host = Some(host);
        let has_init = pod.template.init_runs_on_host();
        let first = pod.mains().start;
        for index in 0..=first.min(pod.containers.len().saturating_sub(1)) {
            if index == first || has_init && !pod.container(index).sidecar {
                pod.containers[index].host = Some(host);
            }
        }
        let (namespace, owner, node) = (pod.namespace.clone(), pod.owner, pod.node);
        let claims = self.pod(id).map(|pod| self.claims_of(pod));
        for claim in claims.unwrap_or_default().into_values() {
            self.claims.insert((namespace.clone(), claim), host);
        }
        let shown = self.owners[owner].shown.clone();
        self.addresses.insert(address.into(), shown);
        if let Some(node) = node {
            self.nodes[node].addresses.take(address);
        }
    }
}
