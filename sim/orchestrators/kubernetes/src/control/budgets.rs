//! Evictions and PodDisruptionBudgets (k8s.io/kubernetes,
//! `pkg/registry/core/pod/storage/eviction.go`, `pkg/controller/disruption`).

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::Kube;
use super::pods::{ClusterPod, PodId, PodPhase};
use super::state::KubeState;
use crate::plan::{DisruptionBudget, DisruptionLimit, selects};

/// The delay before kubectl retries a rejected eviction (k8s.io/kubectl, `pkg/drain/drain.go`).
const EVICTION_RETRY: Duration = Duration::from_secs(5);

impl Kube {
    /// Returns the active pods that [`Kube::drain`] would evict. Empty for an unknown node.
    pub fn evictable_pods(&self, node: &str) -> Vec<String> {
        let state = self.inner.lock();
        let ids = state.node(node).map(|node| state.evictable_pods(node)).unwrap_or_default();
        let pods = ids.into_iter().filter_map(|id| state.pod(id));
        pods.filter(|pod| pod.active()).map(|pod| state.shown(pod)).collect()
    }

    /// `kubectl drain`: cordons the node, evicts its pods and waits until they are gone. As in
    /// Kubernetes, this waits forever if a budget never allows an eviction.
    pub async fn drain(&self, node: &str) -> Result<(), String> {
        let inner = &self.inner;
        self.cordon(node)?;
        let pods = {
            let state = inner.lock();
            let mut pods = state.evictable_pods(state.node(node)?);
            pods.retain(|&id| state.pod(id).is_some_and(|pod| !pod.terminating()));
            pods
        };
        let mut waiting = pods.clone();
        loop {
            waiting.retain(|&id| {
                let mut state = inner.lock();
                if let Some(budget) = state.blocking_budget(id) {
                    drop(state);
                    let message = format!(
                        "eviction blocked by PodDisruptionBudget {budget}, retrying in 5 s"
                    );
                    inner.note(id, message);
                    return true;
                }
                state.delete(id, None, Instant::now());
                inner.publish_changes(&mut state);
                false
            });
            if waiting.is_empty() {
                break;
            }
            tokio::time::sleep(EVICTION_RETRY).await;
        }
        inner.until_gone(&pods).await;
        Ok(())
    }

    /// `kubectl cordon`: marks the node unschedulable. Running pods stay on it.
    pub fn cordon(&self, node: &str) -> Result<(), String> {
        self.set_cordoned(node, true)
    }

    pub fn uncordon(&self, node: &str) -> Result<(), String> {
        self.set_cordoned(node, false)
    }

    fn set_cordoned(&self, node: &str, is_cordoned: bool) -> Result<(), String> {
        let node = self.inner.lock().node(node)?;
        self.inner.change(|state| state.nodes[node].cordoned = is_cordoned);
        Ok(())
    }
}

impl KubeState {
    /// Returns the name of the budget that blocks the eviction of a pod, if any.
    fn blocking_budget(&self, id: PodId) -> Option<String> {
        let pod = self.pod(id).filter(|pod| pod.active())?;
        let applies =
            |budget: &&DisruptionBudget| budget.covers(pod) && pod.phase != PodPhase::Pending;
        let blocks = |budget: &&DisruptionBudget| {
            let (healthy, needed) = self.health(budget);
            // An unready pod can be evicted if enough others are ready (`IfHealthyBudget`).
            healthy - usize::from(pod.ready.is_some()) < needed
        };
        let found = self.budgets.iter().filter(applies).find(blocks);
        found.map(|budget| budget.name.clone())
    }

    /// Returns the current and the required number of ready pods for a budget.
    fn health(&self, budget: &DisruptionBudget) -> (usize, usize) {
        let pods = || self.pods().filter(|pod| budget.covers(pod));
        let healthy = pods().filter(|pod| pod.active() && pod.ready.is_some());
        let owners: BTreeSet<usize> = pods().map(|pod| pod.owner).collect();
        let owners = owners.into_iter().map(|owner| &self.owners[owner]);
        let expected: u32 = owners.map(|owner| owner.replicas).sum();
        let needed = match budget.limit {
            DisruptionLimit::Available(amount) => amount.to_count(expected, true),
            DisruptionLimit::Unavailable(amount) => {
                expected.saturating_sub(amount.to_count(expected, true))
            }
        };
        (healthy.count(), needed as usize)
    }
}

impl DisruptionBudget {
    fn covers(&self, pod: &ClusterPod) -> bool {
        pod.namespace == self.namespace && selects(&self.selector, &pod.labels)
    }
}
