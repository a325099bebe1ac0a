//! Adds help to the deserializer's errors about unknown keys and values of the wrong shape.
//!
//! The deserializer knows only spelling. The help here comes from the terms of other tools, and
//! from the scenario's JSON schema.

mod tables;

use std::cell::LazyCell;
use std::collections::BTreeMap;

use serde_json::Value;
use squall_host::Diagnostics;
use squall_host::diagnostic::{DiagnosticKind, is_typo};

use super::LatencyPercentile;
use super::raw::RawScenario;
use tables::{EXAMPLES, SECTIONS, SYNONYMS};

/// Improves the help of errors that have a key path.
pub(super) fn add(mut errors: Diagnostics) -> Diagnostics {
    let keys = LazyCell::new(SchemaKeys::new);
    for error in errors.0.iter_mut().filter(|error| !error.path.is_empty()) {
        let path = Vec::from_iter(error.path.keys()).join(".");
        let help = match &error.kind {
            DiagnosticKind::MissingVariant if path == "phases.steps" => {
                error.message = format!("{}: the step has no action", error.path);
                Some(tables::STEP_WITHOUT_ACTION.to_owned())
            }
            DiagnosticKind::UnknownKey { similar } => keys.help_for_key(&path, *similar),
            DiagnosticKind::InvalidValue { value } => {
                help_for_value(&path, value).map(str::to_owned)
            }
            _ => None,
        };
        error.help = help.or(error.help.take()).or_else(|| keys.help_for_shape(&path));
    }
    errors
}

/// The description of each key, by its path without list indexes: `phases.steps.kill`.
struct SchemaKeys(BTreeMap<String, String>);

impl SchemaKeys {
    fn new() -> Self {
        let schema = squall_yaml::schema::<RawScenario>();
        let mut keys = Self(BTreeMap::new());
        keys.collect(&schema, &schema, "", 0);
        keys
    }

    fn collect(&mut self, root: &Value, schema: &Value, path: &str, depth: usize) {
        const DEPTH_MAX: usize = 24;
        if depth > DEPTH_MAX {
            return;
        }
        let target = schema["$ref"].as_str().and_then(|name| root.pointer(name.strip_prefix('#')?));
        let lists =
            ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|key| schema[key].as_array());
        for inner in lists.flatten().chain(target).chain(schema.get("items")) {
            self.collect(root, inner, path, depth + 1);
        }
        for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
            // The description of an enum variant belongs to the mapping around its key.
            let description = inner["description"].as_str().or(schema["description"].as_str());
            let path = join(path, key);
            self.0.insert(path.clone(), description.unwrap_or_default().replace('\n', " "));
            self.collect(root, inner, &path, depth + 1);
        }
    }

    /// Returns better help for an unknown key than the spelling suggestion `similar`, if there is any.
    fn help_for_key(&self, path: &str, similar: Option<&str>) -> Option<String> {
        let (section, key) = path.rsplit_once('.').unwrap_or(("", path));
        if let Some(help) = help_for_synonym(section, key) {
            return Some(help.to_owned());
        }
        if section == "phases.expect" && key.parse::<LatencyPercentile>().is_ok() {
            return Some(format!("write `latency: {{{key}: < 200ms}}`"));
        }
        if similar.is_some_and(|similar| is_typo(key, similar)) {
            return None;
        }
        let lowercase = key.to_lowercase();
        let prefix = join(section, "");
        let siblings = self.0.keys().filter_map(|other| other.strip_prefix(&prefix));
        let mut siblings = siblings.filter(|other| !other.contains('.'));
        if let Some(similar) = siblings.find(|other| stem(other) == stem(&lowercase)) {
            return Some(format!("did you mean `{similar}`?"));
        }
        let sections = SECTIONS.iter().filter(|(other, _)| self.0.contains_key(&join(other, key)));
        let locations = Vec::from_iter(sections.map(|(_, location)| *location));
        // In a small mapping, the list of valid keys is more useful.
        let is_section = SECTIONS.iter().any(|(other, _)| *other == section);
        let is_timing = section.starts_with("phases.steps.") && ["at", "for"].contains(&key);
        match (&locations[..], is_timing) {
            (_, true) => Some(format!("write `{key}` next to the step's action, not inside it")),
            ([_, ..], _) if is_section => {
                Some(format!("`{key}` belongs {}", locations.join(", or ")))
            }
            _ => None,
        }
    }

    /// Returns an example or the documentation of the key at `path`.
    fn help_for_shape(&self, path: &str) -> Option<String> {
        let mut examples = EXAMPLES.iter();
        if let Some((_, example)) =
            examples.find(|(paths, _)| paths.split(' ').any(|it| is_match(it, path)))
        {
            let key = path.rsplit('.').next().unwrap_or(path);
            return Some(format!("write for example {}", example.replace("KEY", key)));
        }
        let prefix = format!("{path}.");
        let children = self.0.keys().filter_map(|other| other.strip_prefix(&prefix));
        let children = Vec::from_iter(children.filter(|key| !key.contains('.')));
        let Some(description) = self.0.get(path) else {
            // The last key is a name in a mapping, such as `scale`.
            return self.help_for_shape(path.rsplit_once('.')?.0);
        };
        Some(match children[..] {
            [] => description.clone(),
            _ => format!("{description} Keys: {}", children.join(", ")),
        })
    }
}

/// Returns help for a value that belongs to another key.
fn help_for_value(path: &str, value: &str) -> Option<&'static str> {
    match path {
        "phases.expect.failed" if value.contains('%') => Some(tables::ERROR_RATE),
        "phases.steps" if value.contains(' ') => Some("write a mapping, such as `- kill: SERVICE`"),
        "phases.steps" => help_for_synonym(path, value),
        _ => None,
    }
}

/// Returns help for a key of another tool.
fn help_for_synonym(section: &str, key: &str) -> Option<&'static str> {
    let row = SYNONYMS.iter().find(|(sections, keys, _)| {
        sections.split(' ').any(|it| is_match(it, section)) && keys.split(' ').any(|it| it == key)
    });
    row.map(|(_, _, help)| *help)
}

/// Removes a plural ending, so that `retry` and `retries` are equal.
fn stem(key: &str) -> &str {
    ["ies", "y", "s"].iter().find_map(|ending| key.strip_suffix(ending)).unwrap_or(key)
}

/// Matches a path against a pattern from the tables.
fn is_match(pattern: &str, path: &str) -> bool {
    match pattern.strip_prefix('*') {
        Some(suffix) => path.ends_with(suffix),
        None => pattern.trim_start_matches('.') == path,
    }
}

fn join(section: &str, key: &str) -> String {
    if section.is_empty() { key.to_owned() } else { format!("{section}.{key}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_is_selected_by_kind_and_key_path() {
        for (entry, expected) in [
            ("expect: {failed: < 1%}", tables::ERROR_RATE),
            ("expect: {p95: < 1s}", "write `latency: {p95: < 200ms}`"),
            ("steps: [kill db]", "write a mapping, such as `- kill: SERVICE`"),
            ("steps: kill db", "write for example `steps: [{at: 5s, kill: SERVICE}]`"),
            ("steps: [for: 1s]", "phases[0].steps[0]: the step has no action"),
            ("stpes: []", "did you mean `steps`?"),
        ] {
            let head = "scenario: x\nsystem: {compose: c.yml}\n";
            let text = format!("{head}phases: [{{phase: a, for: 9s, {entry}}}]\n");
            let errors = add(crate::Scenario::read("f".into(), &text).unwrap_err()).to_string();
            assert!(errors.contains(expected), "{entry}: {errors}");
        }
    }

    #[test]
    fn tables_refer_to_existing_keys_and_shadow_none() {
        let SchemaKeys(keys) = SchemaKeys::new();
        let patterns = SYNONYMS.iter().map(|row| row.0).chain(EXAMPLES.iter().map(|row| row.0));
        // The schema has no aliases.
        for pattern in patterns
            .flat_map(|list| list.split(' '))
            .filter(|it| ![".", "*.bandwidth"].contains(it))
        {
            assert!(keys.keys().any(|path| is_match(pattern, path)), "{pattern}");
        }
        for (sections, names, _) in SYNONYMS {
            for section in sections.split(' ').filter(|it| !it.starts_with('*')) {
                for name in names.split(' ') {
                    let path = join(section.trim_start_matches('.'), name);
                    assert!(!keys.contains_key(&path), "{path} is a valid key");
                }
            }
        }
    }
}
