//! Interpolates variables in all values of a file before it is deserialized.

use squall_container::{InterpolationError, interpolate};
use squall_host::{Diagnostic, Diagnostics};
use squall_yaml::{InvalidValue, YamlNode, YamlValue};

use super::layers::ComposeLayers;

const HELP: &str = "set `NAME=VALUE` in `.env` next to this file, or `environment: {NAME: VALUE}` under `system:` in the scenario";

impl ComposeLayers<'_> {
    /// Expands variables in a YAML node recursively, removing children whose expansion fails.
    /// Returns false if expansion fails for the node itself.
    pub(super) fn replace(&mut self, path: &str, line: u32, node: &mut YamlNode) -> bool {
        match &mut node.value {
            // `resolve` reports the error.
            _ if self.budget.is_exceeded() => {}
            YamlValue::Text(text) => match interpolate(text, &self.variables) {
                Ok(replaced) => {
                    let _ = self.budget.charge(replaced.text.len().saturating_sub(text.len()));
                    *text = replaced.text;
                    for name in replaced.unset {
                        let message = format!(
                            "{path}: the variable {name} has no value; using an empty string"
                        );
                        let origin = self.sources.origin(line);
                        self.warnings.push(Diagnostic::at(origin, message));
                    }
                }
                Err(error) => {
                    let help = match error {
                        InterpolationError::Required { .. } => {
                            self.missing_required.push(path.to_owned());
                            HELP
                        }
                        InterpolationError::Invalid(_) => "",
                    };
                    let error = InvalidValue::new(format!("{path}: {error}"), help);
                    self.problems.add(line, error);
                    return false;
                }
            },
            YamlValue::List(items) => {
                let mut index = 0..;
                items.retain_mut(|item| {
                    let path = format!("{path}[{}]", index.next().unwrap_or(0));
                    self.replace(&path, item.line, item)
                });
            }
            YamlValue::Map(entries) => entries.retain_mut(|(key, node)| {
                let path = match path {
                    // Extension fields are interpolated where an alias uses them.
                    "" if key.text.starts_with("x-") => return true,
                    "" => key.text.clone(),
                    path => format!("{path}.{}", key.text),
                };
                self.replace(&path, key.line, node)
            }),
            YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) => {}
        }
        true
    }
}

/// Adds a help line to each invalid value that contains an unset variable, and drops errors that
/// only follow from a missing required variable at one of the paths `missing_required`.
pub(super) fn explain(
    mut problems: Diagnostics,
    warnings: &[Diagnostic],
    missing_required: &[String],
) -> Diagnostics {
    problems.0.retain(|one| {
        let path = one.message.split(": ").next().unwrap_or_default();
        let mut parts = missing_required.iter().filter_map(|cause| cause.strip_prefix(path));
        !parts.any(|rest| rest.starts_with('.'))
    });
    for problem in &mut problems.0 {
        let path = problem.message.split(": ").next();
        let has_same_location = |warning: &&Diagnostic| {
            warning.origin == problem.origin && warning.message.split(": ").next() == path
        };
        if let Some(warning) = warnings.iter().find(has_same_location) {
            let reason = warning.message.split_once(": ");
            problem.help = reason.map(|(_, reason)| reason.to_owned());
        }
    }
    problems
}
