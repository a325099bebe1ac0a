//! Converts NetworkPolicies.

use ipnet::IpNet;
use squall_container::notes::PlanningNotes;

use super::values;
use crate::api::{NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec, Typed};
use crate::documents::ManifestObject;
use crate::field_path::FieldPath;
use crate::plan::network_policy::{
    IsolationPolicy, PolicyDirection, PolicyPeer, PolicyPort, PolicyRule, PortSelection,
};
use crate::plan::{NetworkPolicies, TargetPort};

pub(super) fn all(objects: &[ManifestObject], notes: &PlanningNotes) -> NetworkPolicies {
    let mut all = NetworkPolicies::default();
    for object in objects {
        match &object.typed {
            Typed::Namespace(namespace) => {
                all.namespaces.insert(object.name.clone(), namespace.metadata.labels.clone());
            }
            Typed::NetworkPolicy(policy) => {
                all.policies.extend(directions(object, &policy.spec, notes));
            }
            _ => {}
        }
    }
    all
}

/// Returns one policy for each direction in which a NetworkPolicy isolates its pods.
fn directions(
    object: &ManifestObject,
    spec: &NetworkPolicySpec,
    notes: &PlanningNotes,
) -> Vec<IsolationPolicy> {
    let field = object.root(notes).key("spec");
    let ingress = field.each("ingress", &spec.ingress);
    let ingress = ingress.map(|(field, it)| rule(("from", &it.from), &it.ports, &field)).collect();
    let egress = field.each("egress", &spec.egress);
    let egress = egress.map(|(field, it)| rule(("to", &it.to), &it.ports, &field)).collect();
    let is_listed = |name: &str, default: bool| match &spec.policyTypes[..] {
        [] => default,
        types => types.iter().any(|listed| listed == name),
    };
    let directions = [
        (PolicyDirection::Ingress, ingress, is_listed("Ingress", true)),
        (PolicyDirection::Egress, egress, is_listed("Egress", !spec.egress.is_empty())),
    ];
    let listed = directions.into_iter().filter(|(.., is_listed)| *is_listed);
    let policies = listed.map(|(direction, rules, _)| IsolationPolicy {
        namespace: object.namespace.clone(),
        name: object.name.clone(),
        direction,
        selector: spec.podSelector.clone(),
        rules,
    });
    policies.collect()
}

fn rule(
    (key, peers): (&str, &[NetworkPolicyPeer]),
    ports: &[NetworkPolicyPort],
    field: &FieldPath<'_>,
) -> PolicyRule {
    PolicyRule {
        peers: field.each(key, peers).filter_map(|(field, it)| peer(it, &field)).collect(),
        ports: field.each("ports", ports).filter_map(|(field, it)| port(it, &field)).collect(),
    }
}

fn peer(peer: &NetworkPolicyPeer, field: &FieldPath<'_>) -> Option<PolicyPeer> {
    let has_selector = peer.podSelector.is_some() || peer.namespaceSelector.is_some();
    let block = match (&peer.ipBlock, has_selector) {
        (Some(block), false) => block,
        (None, true) => {
            let pods = peer.podSelector.clone().unwrap_or_default();
            return Some(PolicyPeer::Pods { namespaces: peer.namespaceSelector.clone(), pods });
        }
        _ => {
            field.report_error("expected either ipBlock, or podSelector and/or namespaceSelector");
            return None;
        }
    };
    let field = field.key("ipBlock");
    let cidr = network(&block.cidr, &field.key("cidr"))?;
    let except = field.each("except", &block.except).filter_map(|(field, text)| {
        let except = network(text, &field)?;
        if !cidr.contains(&except) || cidr.prefix_len() == except.prefix_len() {
            field.report_error(format!("must be a strict subset of {cidr}"));
        }
        Some(except)
    });
    Some(PolicyPeer::Block { cidr, except: except.collect() })
}

fn network(text: &str, field: &FieldPath<'_>) -> Option<IpNet> {
    let report = |_| field.report_error(format!("`{text}` is not a CIDR such as 10.0.0.0/8"));
    text.parse().map_err(report).ok()
}

fn port(port: &NetworkPolicyPort, field: &FieldPath<'_>) -> Option<PolicyPort> {
    let first = match &port.port {
        Some(first) => Some(values::target(first, &field.key("port"))?),
        None => None,
    };
    let end = field.key("endPort");
    let ports = match (first, port.endPort) {
        (None, None) => PortSelection::Range(1..=u16::MAX),
        (Some(TargetPort::Name(name)), None) => PortSelection::Name(name),
        (Some(TargetPort::Number(port)), None) => PortSelection::Range(port..=port),
        (Some(TargetPort::Number(first)), Some(last)) if i64::from(first) <= last => {
            PortSelection::Range(first..=values::port(last, &end)?)
        }
        (_, Some(_)) => {
            end.report_error("requires a numeric `port` that is not greater");
            return None;
        }
    };
    // There is no SCTP traffic, and no connection has the port 0.
    let ports = if port.protocol == "SCTP" { PortSelection::Range(0..=0) } else { ports };
    Some(PolicyPort { is_udp: port.protocol == "UDP", ports })
}
