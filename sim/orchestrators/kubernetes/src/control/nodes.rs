//! Nodes: power loss, the node controller's status, and the effects on pods.

use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::time::Instant;

use super::addresses::PodAddresses;
use super::pods::PodId;
use super::random::RandomStream;
use super::state::KubeState;
use super::{ControlPlane, Kube, targets};

/// A cluster node that runs pods.
pub(super) struct ClusterNode {
    pub(super) name: String,
    pub(super) cordoned: bool,
    pub(super) powered: bool,
    /// Whether the node controller considers the node ready.
    pub(super) ready: bool,
    /// The allocator for the node's pod addresses.
    pub(super) addresses: PodAddresses,
    /// The time of the kubelet's first relist (poll of container states). Later relists follow at a
    /// fixed period.
    pub(super) first_relist: Instant,
    /// The number of times the node has lost power. Used to detect tasks left over from an earlier
    /// power loss.
    losses: u32,
}

impl ClusterNode {
    pub(super) fn all(names: &[String], relist: Duration, seed: u64) -> Vec<Self> {
        let now = Instant::now();
        // Each kubelet has a random phase, in thousandths of the relist period.
        let first_relist = |name: &String| {
            let thousandths = RandomStream::new(seed, &format!("kubelet {name}")).next() % 1_000;
            now + relist.mul_f64(thousandths as f64 / 1_000.0)
        };
        let node = |(at, name): (usize, &String)| Self {
            name: name.clone(),
            cordoned: false,
            powered: true,
            ready: true,
            addresses: PodAddresses::for_node(at),
            first_relist: first_relist(name),
            losses: 0,
        };
        names.iter().enumerate().map(node).collect()
    }
}

/// Returns a node's address, assigned in node order from the Docker network of a k3d cluster.
pub(super) fn address(node: usize) -> Ipv4Addr {
    Ipv4Addr::new(172, 18, 0, u8::try_from(node + 2).unwrap_or(u8::MAX))
}

impl KubeState {
    pub(super) fn node(&self, name: &str) -> Result<usize, String> {
        let found = self.nodes.iter().position(|node| node.name == name);
        let known = self.nodes.iter().map(|node| node.name.clone());
        found.ok_or_else(|| targets::unknown("node", name, known))
    }

    pub(super) fn has_power(&self, id: PodId) -> bool {
        let node = self.pod(id).and_then(|pod| pod.node);
        node.is_none_or(|node| self.nodes[node].powered)
    }

    /// Returns the pods that are on a node, except those of DaemonSets.
    pub(super) fn movable_pods(&self, node: usize) -> Vec<PodId> {
        let pods = self.pods().filter(|pod| pod.node == Some(node) && !self.is_daemon_pod(pod));
        pods.map(|pod| pod.id).collect()
    }
}

impl Kube {
    /// Reports that a node lost power. The caller powers off the hosts of its pods. The pods become
    /// unready after the node controller's grace period, and are evicted later.
    pub fn power_lost(&self, node: &str) -> Result<(), String> {
        let inner = self.inner.clone();
        let node = inner.lock().node(node)?;
        let losses = inner.change(|state| {
            state.nodes[node].powered = false;
            state.nodes[node].losses += 1;
            state.nodes[node].losses
        });
        tokio::spawn(async move { inner.handle_node_loss(node, losses).await });
        Ok(())
    }

    /// Reports that a node has power again. It boots, and its kubelet restarts the pods'
    /// containers.
    pub fn power_back(&self, node: &str) -> Result<(), String> {
        let node = self.inner.lock().node(node)?;
        let inner = self.inner.clone();
        tokio::spawn(async move { inner.boot(node).await });
        Ok(())
    }
}

impl ControlPlane {
    /// Emulates the node controller's response to a power loss (k8s.io/kubernetes,
    /// `pkg/controller/nodelifecycle`).
    async fn handle_node_loss(&self, node: usize, losses: u32) {
        let is_still_off = |state: &KubeState| {
            let node = &state.nodes[node];
            node.losses == losses && !node.powered
        };
        tokio::time::sleep(self.parameters.node_grace).await;
        let lost = self.change(|state| {
            if !is_still_off(state) {
                return false;
            }
            state.nodes[node].ready = false;
            let now = Instant::now();
            for pod in state.pods_mut().filter(|pod| pod.node == Some(node)) {
                pod.lost = true;
                pod.update_status(now);
            }
            true
        });
        if !lost {
            return;
        }
        tokio::time::sleep(self.parameters.eviction).await;
        self.change(|state| {
            if !is_still_off(state) {
                return;
            }
            let now = Instant::now();
            for id in state.movable_pods(node) {
                state.delete(id, None, now);
            }
        });
    }

    async fn boot(&self, node: usize) {
        let losses = self.lock().nodes[node].losses;
        tokio::time::sleep(self.jittered(self.parameters.node_boot)).await;
        self.change(|state| {
            if state.nodes[node].losses != losses {
                return;
            }
            state.nodes[node].powered = true;
            state.nodes[node].ready = true;
            for pod in state.pods_mut().filter(|pod| pod.node == Some(node)) {
                pod.lost = false;
            }
        });
    }
}
