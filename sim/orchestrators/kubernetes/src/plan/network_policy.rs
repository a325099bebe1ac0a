//! Validated NetworkPolicies, and their evaluation for one connection (kubernetes.io, "Network
//! Policies").

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;

use crate::api::{LabelMap, PodLabelSelector};

/// The NetworkPolicies of a cluster.
#[derive(Clone, Debug, Default)]
pub struct NetworkPolicies {
    pub(crate) policies: Vec<IsolationPolicy>,
    /// The labels of each namespace that has a manifest.
    pub(crate) namespaces: BTreeMap<String, LabelMap>,
}

/// One direction of a NetworkPolicy.
#[derive(Clone, Debug)]
pub(crate) struct IsolationPolicy {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) direction: PolicyDirection,
    pub(crate) selector: PodLabelSelector,
    pub(crate) rules: Vec<PolicyRule>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PolicyDirection {
    Ingress,
    Egress,
}

/// Allows traffic that matches one of the peers and one of the ports. An empty list matches all.
#[derive(Clone, Debug)]
pub(crate) struct PolicyRule {
    pub(crate) peers: Vec<PolicyPeer>,
    pub(crate) ports: Vec<PolicyPort>,
}

#[derive(Clone, Debug)]
pub(crate) enum PolicyPeer {
    /// Without `namespaces`, only pods in the policy's namespace match.
    Pods {
        namespaces: Option<PodLabelSelector>,
        pods: PodLabelSelector,
    },
    Block {
        cidr: IpNet,
        except: Vec<IpNet>,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct PolicyPort {
    pub(crate) is_udp: bool,
    pub(crate) ports: PortSelection,
}

#[derive(Clone, Debug)]
pub(crate) enum PortSelection {
    Range(RangeInclusive<u16>),
    /// A container port of the destination pod.
    Name(String),
}

/// One end of a connection.
#[derive(Clone, Copy)]
pub(crate) struct PolicyEndpoint<'a> {
    pub(crate) address: IpAddr,
    /// The namespace and labels, if the endpoint is a pod.
    pub(crate) pod: Option<(&'a str, &'a LabelMap)>,
}

/// A connection or datagram, after Service translation.
pub(crate) struct PolicyFlow<'a> {
    pub(crate) source: PolicyEndpoint<'a>,
    pub(crate) destination: PolicyEndpoint<'a>,
    pub(crate) port: u16,
    pub(crate) is_udp: bool,
    /// Resolves a port name of the destination.
    pub(crate) named_port: &'a dyn Fn(&str) -> Option<u16>,
}

impl NetworkPolicies {
    pub fn is_empty(&self) -> bool {
        self.policies.is_empty()
    }

    /// Returns the policies that isolate an end of the flow, if none of them allows it. The result
    /// is empty if the flow is allowed.
    pub(crate) fn denying(&self, flow: &PolicyFlow<'_>) -> Vec<&IsolationPolicy> {
        for (direction, subject, peer) in [
            (PolicyDirection::Egress, flow.source, flow.destination),
            (PolicyDirection::Ingress, flow.destination, flow.source),
        ] {
            let Some((namespace, labels)) = subject.pod else { continue };
            let selects = |policy: &&IsolationPolicy| {
                policy.direction == direction
                    && policy.namespace == namespace
                    && policy.selector.matches(labels)
            };
            let isolating: Vec<_> = self.policies.iter().filter(selects).collect();
            let allows = |rule: &PolicyRule| {
                let matches = |selector| self.matches_peer(selector, namespace, peer);
                rule.matches_port(flow) && (rule.peers.is_empty() || rule.peers.iter().any(matches))
            };
            if !isolating.is_empty() && !isolating.iter().flat_map(|it| &it.rules).any(allows) {
                return isolating;
            }
        }
        Vec::new()
    }

    fn matches_peer(&self, peer: &PolicyPeer, namespace: &str, end: PolicyEndpoint<'_>) -> bool {
        match (peer, end.pod) {
            (PolicyPeer::Block { cidr, except }, _) => {
                cidr.contains(&end.address) && !except.iter().any(|it| it.contains(&end.address))
            }
            (PolicyPeer::Pods { .. }, None) => false,
            (PolicyPeer::Pods { namespaces, pods }, Some((pod_namespace, labels))) => {
                let matches_namespace = match namespaces {
                    Some(selector) => selector
                        .matches_namespace(pod_namespace, self.namespaces.get(pod_namespace)),
                    None => pod_namespace == namespace,
                };
                matches_namespace && pods.matches(labels)
            }
        }
    }
}

impl PolicyRule {
    pub(crate) fn matches_port(&self, flow: &PolicyFlow<'_>) -> bool {
        let matches = |port: &PolicyPort| {
            port.is_udp == flow.is_udp
                && match &port.ports {
                    PortSelection::Range(range) => range.contains(&flow.port),
                    PortSelection::Name(name) => (flow.named_port)(name) == Some(flow.port),
                }
        };
        self.ports.is_empty() || self.ports.iter().any(matches)
    }
}

impl PodLabelSelector {
    /// Matches the labels of a namespace, including the one that the API server adds.
    pub(crate) fn matches_namespace(&self, name: &str, labels: Option<&LabelMap>) -> bool {
        let mut labels = labels.cloned().unwrap_or_default();
        labels.insert("kubernetes.io/metadata.name".to_owned(), name.to_owned());
        self.matches(&labels)
    }
}
