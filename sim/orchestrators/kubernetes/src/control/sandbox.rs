//! The pod sandbox: the network and the claimed volumes that all containers of a pod share.
//!
//! Each sandbox has a new address, also one that replaces another after a power loss. The claims
//! that are not shared must all come from the same previous host, because a disk is inherited from only one.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use squall_container::hosts::{
    HostConfig, HostId, InheritedDirectories, NetworkAttachment, ResolverOptions,
};
use tokio::time::Instant;

use super::ControlPlane;
use super::pods::{ClusterPod, PodId};
use super::state::KubeState;
use super::volumes::MountSource;
use crate::plan::{PodMount, WorkloadKind, claim_volume};

impl ControlPlane {
    /// Creates the pod's sandbox. After a power loss, the pod keeps its host and the files on it.
    pub(super) async fn sandbox(&self, id: PodId) {
        let can_start = |state: &KubeState, pod: &ClusterPod| {
            state.missing_object(pod).is_none() && state.volume_holder(pod).is_none()
        };
        self.when(|state| state.pod(id).is_none_or(|pod| can_start(state, pod))).await;
        if let Some(pod) = self.lock().pod_mut(id) {
            pod.attached = true;
            pod.probed_since = Instant::now();
        }

        tokio::time::sleep(self.jittered(self.parameters.sandbox)).await;
        let address = self.until(|state| state.free_address(id)).await;
        self.change(|state| {
            let Some(pod) = state.pod(id) else { return };
            let host = match pod.host {
                Some(host) => {
                    self.manager.set_address(host, address);
                    host
                }
                None => {
                    let host = self.add_host(state, pod, address);
                    state.assign_host(id, host);
                    host
                }
            };
            self.manager.plug(host, true);
            state.assign_address(id, address);
        });
    }

    fn add_host(&self, state: &KubeState, pod: &ClusterPod, address: Ipv4Addr) -> HostId {
        let host = self.manager.add_host(state.host_config(pod, address));
        for mount in pod.template.on_host().flat_map(|it| &it.mounts) {
            if let Some(shared) = &mount.shared {
                self.manager.mount(host, &mount.directory, shared);
            }
        }
        self.mount_volumes(state, pod, (host, host), pod.template.host_mounts());
        host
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
                        Some(claim) => claim_volume(&pod.namespace, claim),
                        None => format!("pod {} {}", pod.uid, mount.volume),
                    };
                    self.manager.mount(host, &mount.directory, &mount.on_local_volume(volume));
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

    /// Returns the pod for whose claim `pod` must wait: one on another node ("Multi-Attach error"), or
    /// any other pod if the claim is not shared.
    pub(super) fn volume_holder(&self, pod: &ClusterPod) -> Option<&ClusterPod> {
        if pod.attached {
            return None;
        }

        let claims = self.claims_of(pod);
        let mut others =
            self.pods().filter(|it| it.namespace == pod.namespace && it.attached && !it.finished());
        others.find(|other| {
            let held = Vec::from_iter(self.claims_of(other).into_values());
            claims.iter().any(|(volume, claim)| {
                held.contains(claim) && (other.node != pod.node || !pod.template.shares(volume))
            })
        })
    }

    fn free_address(&self, id: PodId) -> Option<Ipv4Addr> {
        self.nodes[self.pod(id)?.node?].addresses.next()
    }

    /// Returns the claims that are stored on a pod's host, keyed by volume name.
    fn host_claims(&self, pod: &ClusterPod) -> BTreeMap<String, String> {
        let mut claims = self.claims_of(pod);
        claims.retain(|volume, _| !pod.template.shares(volume));
        claims
    }

    fn host_config(&self, pod: &ClusterPod, address: Ipv4Addr) -> HostConfig {
        let claims = self.host_claims(pod);
        let key = |claim: &String| (pod.namespace.clone(), claim.clone());
        let mut volumes = claims.values();
        let from = volumes.find_map(|claim| self.claims.get(&key(claim)).copied());
        let directories = pod.template.backing_dirs(|volume| claims.contains_key(volume));
        let namespace = &pod.namespace;
        HostConfig {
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
        }
    }

    fn assign_host(&mut self, id: PodId, host: HostId) {
        let Some(pod) = self.pod(id) else { return };
        let claims = self.host_claims(pod).into_values();
        let keys = Vec::from_iter(claims.map(|claim| (pod.namespace.clone(), claim)));
        self.claims.extend(keys.into_iter().map(|key| (key, host)));

        let Some(pod) = self.pod_mut(id) else { return };
        pod.host = Some(host);
        let has_init = pod.template.init_runs_on_host();
        let first = pod.mains().start;
        for index in 0..=first.min(pod.containers.len().saturating_sub(1)) {
            if index == first || has_init && !pod.container(index).sidecar {
                pod.containers[index].host = Some(host);
            }
        }
    }

    fn assign_address(&mut self, id: PodId, address: Ipv4Addr) {
        let Some(pod) = self.pod_mut(id) else { return };
        let previous = pod.address.replace(address);
        let owner = pod.owner;
        let Some(node) = pod.node else { return };

        self.addresses.insert(address.into(), self.owners[owner].shown.clone());
        let addresses = &mut self.nodes[node].addresses;
        addresses.take(address);
        if let Some(previous) = previous {
            addresses.release(previous);
        }
    }
}
