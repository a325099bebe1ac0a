//! A parsed `map` block and its lookup.

use std::collections::BTreeMap;

use super::pattern::CapturePattern;
use crate::template::VariableTemplate;

/// A `map` block: a lookup table from a key to a variable's value.
#[derive(Clone, Debug)]
pub(crate) struct VariableMap {
    pub(crate) key: VariableTemplate,
    /// Exact matches by lowercase key, since nginx ignores case here.
    pub(super) exact: BTreeMap<String, VariableTemplate>,
    /// `*.suffix` entries, enabled by `hostnames`.
    pub(super) suffixes: BTreeMap<String, VariableTemplate>,
    /// `prefix.*` entries, enabled by `hostnames`.
    pub(super) prefixes: BTreeMap<String, VariableTemplate>,
    pub(super) patterns: Vec<(CapturePattern, VariableTemplate)>,
    pub(super) default: VariableTemplate,
}

impl VariableMap {
    /// Returns the value for `key`, and the regular expression that matched, if any.
    pub(crate) fn find(&self, key: &str) -> (&VariableTemplate, Option<&CapturePattern>) {
        let lower = key.to_ascii_lowercase();
        if let Some(value) = self.exact.get(&lower) {
            return (value, None);
        }
        // The longest match wins, so strip one label at a time.
        let mut rest = lower.as_str();
        while let Some(at) = rest.find('.') {
            if let Some(value) = self.suffixes.get(&rest[at..]) {
                return (value, None);
            }
            rest = &rest[at + 1..];
        }
        let mut rest = lower.as_str();
        while let Some(at) = rest.rfind('.') {
            if let Some(value) = self.prefixes.get(&rest[..=at]) {
                return (value, None);
            }
            rest = &rest[..at];
        }
        for (pattern, value) in &self.patterns {
            if pattern.regex.is_match(key) {
                return (value, Some(pattern));
            }
        }
        (&self.default, None)
    }
}
