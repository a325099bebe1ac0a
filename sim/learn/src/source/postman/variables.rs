//! Substitutes the `{{name}}` references of a Postman collection.

use std::collections::BTreeMap;

use squall_scenario::file::client::is_environment_name;

use crate::names::words;

/// Maximum depth of variables that refer to others.
const DEPTH_MAX: usize = 16;

/// Maximum length of a text after substitution, which can grow exponentially with the depth.
const EXPANDED_BYTES_MAX: usize = 16 << 20;

/// Maximum number of references that are substituted in one text.
const REFERENCES_MAX: usize = 10_000;

/// The variables that are in scope.
#[derive(Clone, Default)]
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Adds or replaces variables. An empty one counts as undefined, because a script or an
    /// environment is meant to set it.
    pub(super) fn define(&mut self, pairs: Vec<(String, String)>) {
        self.0.extend(pairs.into_iter().filter(|(_, value)| !value.is_empty()));
    }

    pub(super) fn expand_pairs(
        &self,
        pairs: Vec<(String, String)>,
    ) -> Result<Vec<(String, String)>, String> {
        pairs.iter().map(|(key, value)| Ok((self.expand(key)?, self.expand(value)?))).collect()
    }

    /// Replaces each reference with its value, or else with a placeholder as in a curl example.
    pub(super) fn expand(&self, text: &str) -> Result<String, String> {
        let mut expanded = String::new();
        self.append(text, 0, &mut 0, &mut expanded)?;
        Ok(expanded)
    }

    fn append(
        &self,
        mut text: &str,
        depth: usize,
        reference_count: &mut usize,
        expanded: &mut String,
    ) -> Result<(), String> {
        while let Some((before, name, after)) = next_reference(text) {
            *reference_count += 1;
            if *reference_count > REFERENCES_MAX || expanded.len() > EXPANDED_BYTES_MAX {
                return Err("its variables expand to too much text".to_owned());
            }
            *expanded += before;
            match self.0.get(name) {
                Some(_) if depth == DEPTH_MAX => {
                    return Err(format!("the variable `{name}` refers to itself"));
                }
                Some(value) => self.append(value, depth + 1, reference_count, expanded)?,
                None => *expanded += &undefined(name),
            }
            text = after;
        }
        *expanded += text;
        Ok(())
    }
}

/// Returns the text before the first reference, its name, and the text after it.
fn next_reference(text: &str) -> Option<(&str, &str, &str)> {
    let is_part = |c: char| c.is_alphanumeric() || "$_-.: ".contains(c);
    let mut starts = text.match_indices('{').map(|(start, _)| start);
    starts.find_map(|start| {
        let rest = text[start..].strip_prefix("{{")?;
        let (name, rest) = rest.split_at(rest.find(|c| !is_part(c))?);
        let after = rest.strip_prefix("}}").filter(|_| !name.trim().is_empty())?;
        Some((&text[..start], name.trim(), after))
    })
}

/// Returns the text for a variable that the collection does not define.
fn undefined(name: &str) -> String {
    let Some(dynamic) = name.strip_prefix('$') else {
        return if is_environment_name(name) {
            format!("${{{name}}}")
        } else {
            format!("<{name}>")
        };
    };
    // Postman generates these. A constant of the same shape suffices, because markers replace it.
    let sample = match words(dynamic).last().map_or("", String::as_str) {
        "guid" | "uuid" => "3f2b8c1e-5d47-4a90-b6e3-7c1d9a0f4e52",
        "timestamp" if dynamic.starts_with("iso") => "2030-01-01T00:00:00.000Z",
        "timestamp" => "1893456000",
        "int" | "price" => "7",
        "boolean" => "true",
        "email" => "user@example.com",
        "url" => "https://example.com/page",
        "password" => crate::GENERATED_PASSWORD,
        _ => "sample",
    };
    sample.to_owned()
}
