//! Estimates the sizes that reading a Dockerfile charges to its expansion budget.

use std::collections::BTreeMap;

use super::DockerfileImage;

/// The charge for an entry of a list or map, in addition to its text.
const ENTRY_BYTES: usize = 32;

/// Returns an upper bound of the length of `text` with its variables expanded.
pub(super) fn expanded_bytes(text: &str, scope: &BTreeMap<String, String>) -> usize {
    let longest = scope.values().map(String::len).max().unwrap_or(0);
    text.matches('$').count().saturating_mul(longest).saturating_add(ENTRY_BYTES + text.len())
}

pub(super) fn variables_bytes(variables: &BTreeMap<String, String>) -> usize {
    variables.iter().map(|(name, value)| ENTRY_BYTES + name.len() + value.len()).sum()
}

/// Returns the approximate size of a copy of a build stage.
pub(super) fn image_bytes(image: &DockerfileImage) -> usize {
    // The debug format includes every field.
    format!("{image:?}").len()
}
