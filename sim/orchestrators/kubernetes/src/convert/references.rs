//! Checks references to objects that must exist before a cluster creates the pod.
//!
//! Out of scope: `imagePullSecrets`, which do not block pod creation. ConfigMaps, Secrets and
//! claims are checked where they are used.

use super::template::PodContext;
use crate::documents::ManifestObject;
use crate::field_path::FieldPath;

/// Pod fields that refer to other objects, as (field, object kind, built-in object names).
const NEEDED: [(&str, &str, &[&str]); 4] = [
    ("serviceAccountName", "ServiceAccount", &["default"]),
    ("serviceAccount", "ServiceAccount", &["default"]),
    ("priorityClassName", "PriorityClass", &["system-cluster-critical", "system-node-critical"]),
    ("runtimeClassName", "RuntimeClass", &[]),
];

/// Reports references to undefined objects. `field` is the pod's `spec`.
pub(super) fn check(field: &FieldPath<'_>, pod: &PodContext<'_>) {
    for (name_key, kind, known) in NEEDED {
        let field = field.key(name_key);
        let name = field.text().unwrap_or_default();
        let in_namespace = kind == "ServiceAccount";
        let is_referenced = |object: &ManifestObject| {
            object.kind.name == kind
                && object.name == name
                && (!in_namespace || object.namespace == pod.namespace)
        };
        if name.is_empty() || known.contains(&name) || pod.context.objects.iter().any(is_referenced)
        {
            continue;
        }
        let scope = if in_namespace {
            format!(" in the namespace {}", pod.namespace)
        } else {
            String::new()
        };
        let message =
            format!("there is no {kind} `{name}`{scope}, so a cluster would never create the pod");
        field.report_error_with(message, "add it to the manifests, or remove the field");
    }
}

/// Reports a Secret that lacks the keys required by its type (core/v1, SecretType). `field` is the
/// object's root.
pub(super) fn secret(field: &FieldPath<'_>) {
    let written = field.key("type").text();
    // At least one key of each group is required.
    let groups: &[&[&str]] = match written.unwrap_or_default() {
        "kubernetes.io/tls" => &[&["tls.crt"], &["tls.key"]],
        "kubernetes.io/dockerconfigjson" => &[&[".dockerconfigjson"]],
        "kubernetes.io/ssh-auth" => &[&["ssh-privatekey"]],
        "kubernetes.io/basic-auth" => &[&["username", "password"]],
        _ => &[],
    };
    let parts = ["data", "stringData"].map(|part| field.key(part));
    for keys in groups {
        if !keys.iter().any(|key| parts.iter().any(|part| part.key(key).node().is_some())) {
            let message = format!("a Secret of this type needs the key `{}`", keys.join("` or `"));
            field.key("type").report_error(message);
        }
    }
}
