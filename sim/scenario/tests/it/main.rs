//! Tests for parsing, validating and serializing scenario files.
#![allow(clippy::unwrap_used)]

mod arbitrary;
mod schema;
mod variants;
mod write;

use squall_scenario::Scenario;

/// Returns the errors for `text`, each as `line: message / help`.
fn parse_errors(text: &str, variant: Option<&str>) -> Vec<String> {
    let result = Scenario::read_as("x.yaml".into(), text, variant, &Default::default());
    let errors = result.err().into_iter().flat_map(|errors| errors.0).map(|error| {
        let origin = error.origin.expect("a parse error has a location");
        assert_eq!(&*origin.file, "x.yaml");
        format!("{}: {} / {}", origin.line, error.message, error.help.unwrap_or_default())
    });
    errors.collect()
}
