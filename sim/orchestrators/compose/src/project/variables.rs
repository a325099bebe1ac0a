//! Interpolates variables in all values of a file before it is deserialized.

use squall_container::{InterpolationError, interpolate};
use squall_host::diagnostic::{KeyPath, PathSegment};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{InvalidValue, YamlNode, YamlValue};

use super::layers::ComposeLayers;

const HELP: &str = "set `NAME=VALUE` in `.env` next to this file, or `environment: {NAME: VALUE}` under `system:` in the scenario, or export it and pass `--allow-env NAME`";

/// A reference to a variable that has no value and no default.
pub(super) struct UnsetVariable {
    name: String,
    origin: Origin,
    path: KeyPath,
}

impl UnsetVariable {
    pub(super) fn warning(&self) -> Diagnostic {
        Diagnostic::at(self.origin.clone(), self.reason()).with_path(self.path.clone())
    }

    fn reason(&self) -> String {
        format!("the variable {} has no value; using an empty string", self.name)
    }
}

impl ComposeLayers<'_> {
    /// Expands variables in a YAML node recursively, removing children whose expansion fails.
    /// Returns false if expansion fails for the node itself.
    pub(super) fn replace(&mut self, path: &KeyPath, line: u32, node: &mut YamlNode) -> bool {
        match &mut node.value {
            // `resolve` reports the error.
            _ if self.budget.is_exceeded() => {}
            YamlValue::Text(text) => match interpolate(text, &self.variables) {
                Ok(replaced) => {
                    let _ = self.budget.charge(replaced.text.len().saturating_sub(text.len()));
                    self.compare_exported(path, line, text);
                    *text = replaced.text;
                    for name in replaced.unset {
                        let origin = self.sources.origin(line);
                        self.unset.push(UnsetVariable { name, origin, path: path.clone() });
                    }
                }
                Err(error) => {
                    let help = match error {
                        InterpolationError::Required { .. } => {
                            self.missing_required.push(path.clone());
                            HELP
                        }
                        InterpolationError::Invalid(_) => "",
                    };
                    let error = InvalidValue::new(error.to_string(), help);
                    self.problems.add_with_path(line, path.clone(), error);
                    return false;
                }
            },

            YamlValue::List(items) => {
                let mut index = 0..;
                items.retain_mut(|item| {
                    let path = path.clone().index(index.next().unwrap_or(0));
                    self.replace(&path, item.line, item)
                });
            }
            YamlValue::Map(entries) => entries.retain_mut(|(key, node)| {
                // Extension fields are interpolated where an alias uses them.
                let is_extension = path.is_empty() && key.text.starts_with("x-");
                is_extension || self.replace(&path.clone().key(&key.text), key.line, node)
            }),
            YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) => {}
        }
        true
    }

    fn compare_exported(&mut self, path: &KeyPath, line: u32, text: &str) {
        let service = match &path.0[..] {
            [PathSegment::Key(section), PathSegment::Key(name), ..] if section == "services" => {
                Some(name.as_str())
            }
            _ => None,
        };
        let place = (&self.sources.origin(line), service);
        self.exported.compare(text, &self.variables, place, |text, variables| {
            interpolate(text, variables).ok().map(|it| it.text)
        });
    }
}

/// Adds a help line to each invalid value that contains an unset variable, and drops errors that
/// only follow from a missing required variable at one of the paths `missing_required`.
pub(super) fn explain(
    mut problems: Diagnostics,
    unset: &[UnsetVariable],
    missing_required: &[KeyPath],
) -> Diagnostics {
    problems.0.retain(|Diagnostic { path, .. }| {
        let mut suffixes =
            missing_required.iter().filter_map(|cause| cause.0.strip_prefix(&*path.0));
        path.is_empty() || !suffixes.any(|suffix| matches!(suffix, [PathSegment::Key(_), ..]))
    });
    for problem in problems.0.iter_mut().filter(|problem| !problem.path.is_empty()) {
        let has_same_location = |variable: &&UnsetVariable| {
            problem.origin.as_ref() == Some(&variable.origin) && problem.path == variable.path
        };
        if let Some(variable) = unset.iter().find(has_same_location) {
            problem.help = Some(variable.reason());
        }
    }
    problems
}
