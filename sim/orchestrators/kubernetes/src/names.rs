//! Validates names as the API server does (kubernetes.io, "Object Names and IDs").

use super::field_path::FieldPath;

/// Maximum length of an RFC 1123 label.
const LABEL_MAX: usize = 63;
/// Maximum length of an RFC 1123 subdomain.
const SUBDOMAIN_MAX: usize = 253;

/// Reports an error if the API server would reject the object's name.
pub(super) fn object(kind: &str, name: &str, field: &FieldPath<'_>) {
    if name.is_empty() {
        field.report_error("a name is required");
        return;
    }
    match kind {
        // A Service name must start with a letter (RFC 1035).
        "Service" if name.starts_with(|c: char| c.is_ascii_digit()) => {
            field.report_error(format!("`{name}`: a Service name must start with a letter"));
        }
        "Service" | "Namespace" => label(name, field),
        // The API allows colons in RBAC names.
        "Role" | "RoleBinding" | "ClusterRole" | "ClusterRoleBinding" => {}
        _ => {
            if let Some(message) = subdomain(name) {
                field.report_error(message);
            }
        }
    }
}

/// Reports an error if `name` is not an RFC 1123 label.
pub(super) fn label(name: &str, field: &FieldPath<'_>) {
    if name.len() > LABEL_MAX || !has_label_syntax(name) {
        let message = format!(
            "`{name}` is not an RFC 1123 label: use at most {LABEL_MAX} lowercase letters, digits and `-`"
        );
        field.report_error(message);
    }
}

fn has_label_syntax(label: &str) -> bool {
    let inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    !label.is_empty()
        && !label.starts_with('-')
        && !label.ends_with('-')
        && label.chars().all(inner)
}

/// Returns an error message unless `key` is a valid label or annotation key: `name` or
/// `domain/name`.
pub(super) fn qualified(key: &str) -> Option<String> {
    let (domain, name) =
        key.split_once('/').map_or((None, key), |(domain, name)| (Some(domain), name));
    let is_valid = is_label_value(name)
        && !name.is_empty()
        && domain.is_none_or(|domain| subdomain(domain).is_none());
    let message = || {
        format!(
            "invalid key `{key}`: expected a name such as `app` or `example.com/app`, with at most {LABEL_MAX} letters, digits, `-`, `_` and `.`"
        )
    };
    (!is_valid).then(message)
}

/// Returns an error message unless `value` is a valid label value.
pub(super) fn label_value(value: &str) -> Option<String> {
    let message = || {
        format!(
            "invalid label value `{value}`: use at most {LABEL_MAX} letters, digits, `-`, `_` and `.`"
        )
    };
    (!is_label_value(value)).then(message)
}

/// Returns an error message unless `name` is an RFC 1123 subdomain.
pub(super) fn subdomain(name: &str) -> Option<String> {
    let is_valid = name.len() <= SUBDOMAIN_MAX && name.split('.').all(has_label_syntax);
    let message = || {
        format!("`{name}` is not an RFC 1123 subdomain: use lowercase letters, digits, `-` and `.`")
    };
    (!is_valid).then(message)
}

/// Returns an error message unless `name` is a valid port name (RFC 6335).
pub(super) fn port(name: &str) -> Option<String> {
    const PORT_NAME_MAX: usize = 15;
    let has_letter = name.contains(|c: char| c.is_ascii_lowercase());
    let is_valid =
        name.len() <= PORT_NAME_MAX && has_label_syntax(name) && has_letter && !name.contains("--");
    let message = || {
        format!(
            "invalid port name `{name}`: use at most {PORT_NAME_MAX} lowercase letters, digits and single `-`, with at least one letter"
        )
    };
    (!is_valid).then(message)
}

/// Returns an error message unless `key` is a valid ConfigMap or Secret key, which can become a
/// file name.
pub(super) fn file_key(key: &str) -> Option<String> {
    let is_valid = !key.is_empty()
        && key.len() <= SUBDOMAIN_MAX
        && !key.starts_with("..")
        && key != "."
        && key.chars().all(is_inner);
    (!is_valid).then(|| format!("invalid key `{key}`: use letters, digits, `-`, `_` and `.`"))
}

/// Returns true if `text` is empty, or consists of alphanumerics, `-`, `_` and `.` and starts and
/// ends with an alphanumeric.
fn is_label_value(text: &str) -> bool {
    let is_end = |c: char| c.is_ascii_alphanumeric();
    text.is_empty()
        || (text.len() <= LABEL_MAX
            && text.starts_with(is_end)
            && text.ends_with(is_end)
            && text.chars().all(is_inner))
}

fn is_inner(c: char) -> bool {
    c.is_ascii_alphanumeric() || ['-', '_', '.'].contains(&c)
}
