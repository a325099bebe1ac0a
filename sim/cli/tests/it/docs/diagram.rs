//! Generates the book's diagram of a request trace.

use std::fs;

use squall_testing::assert_snapshot;

use super::root;
use crate::common::{directory, err, squall};

#[test]
fn request_trace_diagram_is_up_to_date() {
    let svg = directory("docs-why").join("why.svg");
    let scenario = "scenarios/postgres-compose/shrunk-restless.yaml";
    let output = squall(&root(), &["why", scenario, "--svg", svg.to_str().unwrap()]);
    assert!(output.status.success(), "{}", err(&output));
    assert_snapshot(&root().join("docs/src/why.svg"), &fs::read_to_string(svg).unwrap());
}
