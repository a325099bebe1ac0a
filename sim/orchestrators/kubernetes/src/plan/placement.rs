//! Pod scheduling constraints (core/v1 Affinity, TopologySpreadConstraint, ResourceRequirements).

use std::ops::Add;

use super::{PodTemplate, selects};
use crate::api::{LabelMap, NodeSelectorRequirement, PodLabelSelector};

/// Hard scheduling constraints. A pod stays Pending until a node satisfies them.
#[derive(Clone, Debug, Default)]
pub struct PodPlacement {
    /// Node selector terms, one of which the node must match. Empty matches any node.
    pub(crate) nodes: Vec<Vec<NodeSelectorRequirement>>,
    pub(crate) affinity: Vec<AffinityTerm>,
    pub(crate) anti_affinity: Vec<AffinityTerm>,
    /// Topology spread constraints across nodes.
    pub(crate) spread: Vec<SpreadConstraint>,
    pub(crate) requests: ResourceRequests,
}

/// Selects the pods that an affinity or anti-affinity rule refers to (core/v1 PodAffinityTerm).
#[derive(Clone, Debug)]
pub(crate) struct AffinityTerm {
    pub(crate) namespaces: Vec<String>,
    pub(crate) selector: PodLabelSelector,
}

/// A topology spread constraint with `whenUnsatisfiable: DoNotSchedule`.
#[derive(Clone, Debug)]
pub(crate) struct SpreadConstraint {
    /// `maxSkew`: the maximum difference in the number of matching pods between any node and the
    /// node with the fewest.
    pub(crate) max_skew: u32,
    pub(crate) selector: PodLabelSelector,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ResourceRequests {
    pub(crate) cpu_m: u64,
    pub(crate) memory_bytes: u64,
}

impl PodTemplate {
    /// Returns true if the node with this name matches the node selector and node affinity.
    pub(crate) fn fits_node(&self, name: &str) -> bool {
        let labels = LabelMap::from([
            ("kubernetes.io/hostname".to_owned(), name.to_owned()),
            ("kubernetes.io/os".to_owned(), "linux".to_owned()),
            ("kubernetes.io/arch".to_owned(), "amd64".to_owned()),
        ]);
        let terms = &self.placement.nodes;
        // An empty term matches no node.
        let fits = |term: &Vec<NodeSelectorRequirement>| {
            !term.is_empty() && term.iter().all(|one| one.matches(&labels))
        };
        self.node.as_ref().is_none_or(|required| required == name)
            && (terms.is_empty() || terms.iter().any(fits))
    }
}

impl PodLabelSelector {
    /// Returns true if `labels` match this selector.
    pub(crate) fn matches(&self, labels: &LabelMap) -> bool {
        let mut expressions = self.matchExpressions.iter();
        selects(&self.matchLabels, labels) && expressions.all(|one| one.matches(labels))
    }
}

impl NodeSelectorRequirement {
    pub(crate) fn matches(&self, labels: &LabelMap) -> bool {
        let value = labels.get(&self.key);
        let is_one = value.is_some_and(|value| self.values.contains(value));
        match self.operator.as_str() {
            "In" => is_one,
            "NotIn" => !is_one,
            "Exists" => value.is_some(),
            // DoesNotExist. Planning rejects all other operators.
            _ => value.is_none(),
        }
    }
}

impl ResourceRequests {
    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            cpu_m: self.cpu_m.max(other.cpu_m),
            memory_bytes: self.memory_bytes.max(other.memory_bytes),
        }
    }
}

impl Add for ResourceRequests {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            cpu_m: self.cpu_m.saturating_add(other.cpu_m),
            memory_bytes: self.memory_bytes.saturating_add(other.memory_bytes),
        }
    }
}
