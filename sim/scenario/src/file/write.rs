//! Serializes a scenario. [`Scenario::read`] parses the output back to the same scenario, except
//! for line numbers.
//!
//! The output is canonical: keys in documentation order, short forms, the largest units, and no
//! default values.

use super::{Scenario, raw};

/// Returns the scenario as YAML, preceded by `comment` with `# ` before each line.
pub fn write(scenario: &Scenario, comment: &str) -> String {
    let mut out = String::new();
    for line in comment.lines() {
        out.push_str(format!("# {line}").trim_end());
        out.push('\n');
    }
    if !comment.is_empty() {
        out.push('\n');
    }
    match squall_yaml::write(&raw::to_raw(scenario)) {
        Ok(text) => out + &text,
        Err(error) => unreachable!("failed to serialize a parsed scenario: {error}"),
    }
}
