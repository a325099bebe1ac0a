//! Resolves a command's target to pods or a workload.

use itertools::Itertools;

use super::pods::{ClusterPod, PodId};
use super::state::KubeState;

impl KubeState {
    /// Resolves a target to pods. A target is a pod name, a workload (all its pods), `WORKLOAD-N`
    /// (its Nth oldest pod, from 1) or a node (all pods on it). The first three accept a
    /// `namespace/` prefix.
    pub(super) fn targets(&self, target: &str) -> Result<Vec<PodId>, String> {
        let (namespace, name) = match target.split_once('/') {
            Some((namespace, name)) => (Some(namespace), name),
            None => (None, target),
        };
        let alive = |pod: &&ClusterPod| !pod.finished();
        let named = self.pods().filter(|pod| pod.name == name);
        let named =
            named.filter(|pod| namespace.is_none_or(|namespace| pod.namespace == namespace));
        let named: Vec<PodId> = named.map(|pod| pod.id).collect();
        if !named.is_empty() {
            return Ok(named);
        }
        if !self.matching_workloads(target).is_empty() {
            let pods = self.pods_of(self.owner(target)?).filter(alive);
            return Ok(pods.map(|pod| pod.id).collect());
        }
        if let Ok(node) = self.node(target) {
            let on = self.pods().filter(|pod| pod.node == Some(node));
            return Ok(on.filter(alive).map(|pod| pod.id).collect());
        }
        self.numbered_target(target).ok_or_else(|| self.unknown(target))
    }

    fn numbered_target(&self, target: &str) -> Option<Vec<PodId>> {
        let (workload, number) = target.rsplit_once('-')?;
        let number = number.parse::<usize>().ok()?.checked_sub(1)?;
        let owner = self.owner(workload).ok()?;
        let mut active = self.pods_of(owner).filter(|pod| pod.active());
        Some(vec![active.nth(number)?.id])
    }

    /// Returns the workloads that match `name` or `namespace/name`.
    fn matching_workloads(&self, target: &str) -> Vec<usize> {
        let matches = |at: &usize| {
            let owner = &self.owners[*at];
            let full = format!("{}/{}", owner.workload.namespace, owner.workload.name);
            owner.workload.name == target || full == target
        };
        (0..self.owners.len()).filter(matches).collect()
    }

    pub(super) fn owner(&self, target: &str) -> Result<usize, String> {
        let shown = |at: &usize| self.owners[*at].shown.clone();
        match self.matching_workloads(target)[..] {
            [owner] => Ok(owner),
            [] => Err(self.unknown(target)),
            ref several => Err(ambiguous(target, several.iter().map(shown))),
        }
    }

    fn unknown(&self, target: &str) -> String {
        let workloads = self.owners.iter().map(|owner| owner.shown.clone());
        let nodes = self.nodes.iter().map(|node| node.name.clone());
        unknown("workload, pod or node", target, workloads.chain(nodes))
    }
}

/// Formats the error for an unknown name, listing the known ones.
pub(super) fn unknown(kind: &str, name: &str, known: impl Iterator<Item = String>) -> String {
    format!("no {kind} `{name}`; there are {}", known.format(", "))
}

pub(super) fn ambiguous(name: &str, known: impl Iterator<Item = String>) -> String {
    let known = known.format(", ");
    format!("`{name}` is in several namespaces; use one of {known}")
}
