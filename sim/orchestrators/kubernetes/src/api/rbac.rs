//! Roles and bindings (rbac.authorization.k8s.io/v1).

use super::PodLabelSelector;
use crate::fields::FieldHandling::Irrelevant;
use crate::fields::types;

types! {
    #[derive(Clone)]
    RoleRule {
        apiGroups: Vec<String>,
        resources: Vec<String>,
        resourceNames: Vec<String>,
        verbs: Vec<String>,
        nonResourceURLs = Irrelevant("every account may use the paths that are served"),
    }

    AggregationRule {
        clusterRoleSelectors: Vec<PodLabelSelector>,
    }

    RoleRef {
        apiGroup = Irrelevant("it has only one valid value"),
        kind: String,
        name: String,
    }

    Subject {
        apiGroup = Irrelevant("`kind` determines it"),
        kind: String,
        name: String,
        namespace: String,
    }
}
