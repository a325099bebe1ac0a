//! Tests that the stub, shrinking and the preparation of services preserve the result of a user's
//! tests.

use std::path::{Path, PathBuf};

use crate::common::{assert_contains, directory, read, run_unwrapped, write};

const IDLE: &str =
    "tests: {image: example/tests, x-squall: {use: installed}, command: [sleep, infinity]}";
const HEAD: &str = "scenario: x\nsystem: {compose: compose.yaml}\n";

fn project(name: &str, services: &str, scenario: Option<&str>) -> PathBuf {
    let project = directory(&format!("user-tests-{name}"));
    write(&project, "compose.yaml", &format!("services: {{{services}}}"));
    if let Some(scenario) = scenario {
        write(&project, "x.yaml", &format!("{HEAD}{scenario}"));
    }
    project
}

/// Asserts the exit status and a part of the output.
#[track_caller]
fn check(project: &Path, line: &str, status: i32, part: &str) {
    assert_contains(&run_unwrapped(project, line, status), &[part]);
}

#[test]
#[needs(GUESTS)]
fn workload_in_a_file_enables_its_service_and_a_sweep_writes_junit() {
    let services = "web: {image: nginx, x-squall: {use: emulator}}, tests: {image: example/tests, x-squall: {use: installed}, command: 'false', profiles: [ci]}";
    let scenario = "workload: {service: tests, command: [sh, -c, 'sleep 2; exit 3'], name: suite}
properties: [{sometimes: retried, log: retry}]";
    let project = project("profile", services, Some(scenario));
    check(&project, "run x.yaml", 1, "this run has no generated faults");
    check(&project, "sweep x.yaml --seeds 0..2 --junit j.xml", 1, "own command");
    let xml = read(&project, "j.xml");
    assert!(xml.contains(r#"failures="2" errors="0" skipped="1""#), "{xml}");
    assert!(xml.contains("replay: squall run x.yaml --seed 0"), "{xml}");
    check(&project, "shrink x.yaml --max-runs 2", 1, "replayed to the same trace");
}

#[test]
#[needs(GUESTS)]
fn shrinking_keeps_the_command_that_causes_the_failure() {
    let writer = "service: tests, command: [sh, -c, 'echo 1 > /tmp/n']";
    let steps = |command: &str| {
        let read = format!("{{at: 2s, exec: {{service: tests, command: {command}}}}}");
        format!("phases: [{{phase: a, for: 3s, steps: [{{exec: {{{writer}}}}}, {read}]}}]")
    };
    let top_level = format!(
        "workload: {{{writer}}}\nphases: [{{phase: a, for: 1s}}]
properties: [{{finally: zero, service: tests, command: cat /tmp/n, stdout: '0'}}]"
    );
    for scenario in [
        steps("[sh, -c, 'echo checking; grep -sx 0 /tmp/n']"), // only the status differs
        steps("[sh, -c, 'cat /tmp/n; echo found $(cat /tmp/n); false']"), // only the output differs
        steps("[sh, -c, 'grep -sx 0 /tmp/n || exit 1']"),      // nothing differs
        top_level,
    ] {
        let project = project("shrink", IDLE, None);
        let head = "scenario: x\nsystem: {compose: compose.yaml, use: {tests: installed}}\n";
        write(&project, "x.yaml", &format!("{head}{scenario}"));
        check(&project, "shrink x.yaml --max-runs 8 --jobs 1", 1, "fails in the same way");
        let shrunk = read(&project, "x-shrunk.yaml");
        assert!(shrunk.contains("echo 1") && !shrunk.contains("0 requests"), "{shrunk}");
    }
}
