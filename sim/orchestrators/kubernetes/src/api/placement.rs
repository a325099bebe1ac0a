//! Pod scheduling constraints (core/v1).

use super::LabelMap;
use crate::fields::FieldHandling::Ignored;
use crate::fields::{FieldHandling, types};

const PREFERRED: FieldHandling =
    Ignored("pods are spread over the nodes by the default scheduling policy");

types! {
    Affinity {
        nodeAffinity: NodeAffinity,
        podAffinity: PodAffinity,
        podAntiAffinity: PodAffinity,
    }

    NodeAffinity {
        requiredDuringSchedulingIgnoredDuringExecution: NodeSelector,
        preferredDuringSchedulingIgnoredDuringExecution = PREFERRED,
    }

    NodeSelector {
        nodeSelectorTerms: Vec<NodeSelectorTerm>,
    }

    NodeSelectorTerm {
        matchExpressions: Vec<NodeSelectorRequirement>,
        .. "matchFields"
    }

    /// A requirement on one label: a NodeSelectorRequirement or a LabelSelectorRequirement.
    #[derive(Clone)]
    NodeSelectorRequirement {
        key: String,
        operator: String,
        values: Vec<String>,
    }

    /// A PodAffinity or a PodAntiAffinity.
    PodAffinity {
        requiredDuringSchedulingIgnoredDuringExecution: Vec<PodAffinityTerm>,
        preferredDuringSchedulingIgnoredDuringExecution = PREFERRED,
    }

    PodAffinityTerm {
        labelSelector: PodLabelSelector,
        topologyKey: String,
        namespaces: Vec<String>,
        .. "matchLabelKeys mismatchLabelKeys namespaceSelector"
    }

    /// The LabelSelector of an affinity or spread rule. All of its requirements must match.
    #[derive(Clone)]
    PodLabelSelector {
        matchLabels: LabelMap,
        matchExpressions: Vec<NodeSelectorRequirement>,
    }

    TopologySpreadConstraint {
        maxSkew: Option<i32>,
        topologyKey: String,
        whenUnsatisfiable: String,
        labelSelector: PodLabelSelector,
        .. "matchLabelKeys minDomains nodeAffinityPolicy nodeTaintsPolicy"
    }
}
