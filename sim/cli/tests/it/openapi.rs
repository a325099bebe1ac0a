//! `squall run` without a scenario finds lost and duplicated writes in a real Python application.

use crate::common::{combined, directory_with, out_json, squall_line};

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
#[ignore = "takes half a minute"]
fn duplicate_on_retry_and_acknowledgement_before_commit_are_found_without_a_scenario() {
    let files = [
        ("api.py", include_str!("../openapi/api.py")),
        ("compose.yaml", include_str!("../openapi/compose.yaml")),
    ];
    let project = directory_with("openapi", &files);
    let output = squall_line(
        &project,
        "run . --use api=installed --use redis=installed --keep-going --format json",
    );
    let text = combined(&output);
    assert!(output.status.code() == Some(1) && !text.contains("not-a-real-key"), "{text}");
    let summary = out_json(&output);
    let experiments = summary["experiments"].to_string();
    for part in ["\"passed\"", " lost\"", " duplicated\""] {
        assert!(experiments.contains(part), "{experiments}");
    }
}
