//! The initial objects of the API server, and the permissions of service accounts.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::api::RoleRule;

#[derive(Clone, Debug, Default)]
pub struct ApiPlan {
    pub config_maps: Vec<Value>,
    pub leases: Vec<Value>,
    /// The namespaces and names of the ConfigMaps that pods use as files or variables.
    pub used_by_pods: BTreeSet<(String, String)>,
    pub bindings: Vec<AccessBinding>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceAccountName {
    pub namespace: String,
    pub name: String,
}

/// A RoleBinding or ClusterRoleBinding, with the rules of its role.
#[derive(Clone, Debug)]
pub struct AccessBinding {
    /// `None` for a ClusterRoleBinding.
    pub namespace: Option<String>,
    pub users: Vec<String>,
    pub groups: Vec<String>,
    pub(crate) rules: Vec<RoleRule>,
    /// The name of the role, if a cluster could give it further rules.
    pub incomplete_role: Option<String>,
}

/// The attributes of a request that RBAC considers.
pub struct AccessRequest<'a> {
    pub verb: &'a str,
    pub group: &'a str,
    pub resource: &'a str,
    pub namespace: Option<&'a str>,
    /// Empty unless the request names one object.
    pub name: &'a str,
}

impl ServiceAccountName {
    pub(crate) fn user(&self) -> String {
        format!("system:serviceaccount:{}:{}", self.namespace, self.name)
    }
}

impl AccessBinding {
    /// Returns true if the binding covers this account and the request's namespace.
    pub fn applies(&self, account: &ServiceAccountName, request: &AccessRequest<'_>) -> bool {
        let of_namespace = format!("system:serviceaccounts:{}", account.namespace);
        let groups = ["system:authenticated", "system:serviceaccounts", &of_namespace];
        let is_subject = self.users.contains(&account.user())
            || self.groups.iter().any(|group| groups.contains(&group.as_str()));
        is_subject && (self.namespace.is_none() || self.namespace.as_deref() == request.namespace)
    }

    pub fn allows(&self, request: &AccessRequest<'_>) -> bool {
        let has = |list: &[String], item: &str| list.iter().any(|it| it == item || it == "*");
        self.rules.iter().any(|rule| {
            let names = &rule.resourceNames;
            has(&rule.verbs, request.verb)
                && has(&rule.apiGroups, request.group)
                && has(&rule.resources, request.resource)
                && (names.is_empty() || names.iter().any(|name| name == request.name))
        })
    }
}
