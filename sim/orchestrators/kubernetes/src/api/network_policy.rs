//! NetworkPolicies (networking.k8s.io/v1).

use super::{IntOrString, PodLabelSelector};
use crate::fields::types;

types! {
    NetworkPolicySpec {
        podSelector: PodLabelSelector,
        policyTypes: Vec<String>,
        ingress: Vec<NetworkPolicyIngressRule>,
        egress: Vec<NetworkPolicyEgressRule>,
    }

    NetworkPolicyIngressRule {
        from: Vec<NetworkPolicyPeer>,
        ports: Vec<NetworkPolicyPort>,
    }

    NetworkPolicyEgressRule {
        to: Vec<NetworkPolicyPeer>,
        ports: Vec<NetworkPolicyPort>,
    }

    NetworkPolicyPeer {
        podSelector: Option<PodLabelSelector>,
        namespaceSelector: Option<PodLabelSelector>,
        ipBlock: Option<IPBlock>,
    }

    IPBlock {
        cidr: String,
        except: Vec<String>,
    }

    NetworkPolicyPort {
        protocol: String,
        port: Option<IntOrString>,
        endPort: Option<i64>,
    }
}
