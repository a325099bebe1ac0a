//! Tests that sweeps and shrinking tell the failures of one command apart.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::{assert_contains, directory_with, read, run, run_guests};

/// Creates a project whose workload runs `command` with the local machine's programs.
fn project(name: &str, command: &str, file: (&str, &str)) -> PathBuf {
    let scenario = format!(
        "scenario: x
system: {{compose: compose.yaml, use: {{tests: {{run: [sleep, infinity]}}}}}}
workload: {{service: tests, command: {command:?}}}\n"
    );
    let compose = "services: {tests: {image: example/tests}}";
    let files = [("compose.yaml", compose), ("x.yaml", scenario.as_str()), file];
    directory_with(&format!("signatures-{name}"), &files)
}

/// Returns the signatures of a sweep that fails, or `None` if this machine cannot run guests.
fn sweep(project: &Path, seeds: u32) -> Option<Vec<String>> {
    let line = format!("sweep x.yaml --seeds 0..{seeds} --output s.json --junit s.xml");
    run_guests(project, &line, 1)?;
    let last: Value = serde_json::from_str(read(project, "s.json").lines().last()?).unwrap();
    let failures = last["summary"]["failures"].as_array().unwrap().iter();
    Some(failures.map(|it| it["signature"]["text"].as_str().unwrap().to_owned()).collect())
}

#[test]
fn command_that_fails_in_two_ways_gives_two_findings_whatever_their_ids() {
    let script = r#"id=$(od -An -N8 -tx8 /dev/urandom)
case $(( $(od -An -N1 -tu1 /dev/urandom) % 2 )) in
0) echo "FAILED test_refund: order $id refunded twice" ;;
1) echo "FAILED test_order: order $id lost" ;;
esac
echo "1 failed"; exit 1"#;
    let project = project("two-failures", "sh t.sh", ("t.sh", script));
    let Some(signatures) = sweep(&project, 16) else { return };
    let expected = ["test_order: order * lost", "test_refund: order * refunded twice"];
    let expected = expected.map(|end| format!("sh t.sh exits with 0: status 1: FAILED {end}"));
    assert_eq!(signatures, expected);
    for file in ["s.json", "s.xml"] {
        assert_contains(&read(&project, file), &["exited with status 1: FAILED test_order: order"]);
    }

    run(&project, "shrink x.yaml --max-runs 1", 1);
    let shrunk = read(&project, "x-shrunk.yaml");
    assert!(expected.iter().any(|signature| shrunk.contains(signature)), "{shrunk}");
    assert!(!run(&project, "run x-shrunk.yaml", 1).contains("`expected.failures` is"));
    std::fs::write(project.join("t.sh"), "echo FAILED test_login: denied; exit 1").unwrap();
    assert_contains(&run(&project, "run x-shrunk.yaml", 1), &["`expected.failures` is"]);
}
