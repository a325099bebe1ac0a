//! Tests the output of `squall shrink`: in another directory, after an interrupt, and for a kill.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};

use crate::common::{assert_contains, command, directory_with, read, run};

/// The workload fails once the step has run, and never exits without it.
const SCENARIO: &str = "scenario: x
system:
  compose: compose.yaml
  use: {a: {run: [sh, idle.sh]}}
phases:
  - phase: all
    workload: {service: a, command: [sh, /project/workload.sh], within: 100h}
    steps: [{at: 20ms, exec: {service: a, command: [touch, /tmp/stop]}}]
";

/// Creates a project with the scenario in `system/`.
fn project(name: &str) -> PathBuf {
    let files = [
        ("system/compose.yaml", "services: {a: {image: acme/a}}"),
        ("system/idle.sh", "exec sleep infinity"),
        ("system/workload.sh", "until [ -e /tmp/stop ]; do sleep 0.01; done; exit 3"),
        ("system/x.yaml", SCENARIO),
    ];
    let project = directory_with(name, &files);
    fs::create_dir(project.join("failures")).unwrap();
    project
}

#[test]
#[needs(GUESTS)]
fn interrupted_shrink_writes_a_file_that_replays_from_another_directory() {
    let project = project("shrink-interrupted");
    let args = ["shrink", "system/x.yaml", "--output", "failures/x.yaml"];
    let mut child = command(&project, &args).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("fails at seed")));
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = lines.collect::<Vec<_>>().join("\n");
    assert_eq!(child.wait().unwrap().code(), Some(2), "{output}");
    let (_, replay) = output.split_once("replay: squall ").expect(&output);
    assert!(replay.starts_with("run failures/x.yaml --expect-trace"), "{replay}");
    run(&project, replay, 1);
    let text = read(&project, "failures/x.yaml");
    assert!(text.contains("compose: ../system/compose.yaml"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn shrink_shows_what_the_target_of_a_kill_was_doing() {
    let scenario = "scenario: x
system:
  compose: compose.yaml
  use: {a: {run: [sh, store.sh]}}
phases: [{phase: all, for: 2s, steps: [{at: 1s, kill: a, for: 100ms}]}]
";
    let store = "[ -e /tmp/new ] && exit 3
echo compacting; exec sleep infinity > /tmp/new
";
    let files = [
        ("compose.yaml", "services: {a: {image: acme/a}}"),
        ("store.sh", store),
        ("x.yaml", scenario),
    ];
    let project = directory_with("shrink-activity", &files);
    for (command, status) in
        [("run x.yaml --verbose", 1), ("why x.yaml", 0), ("shrink x.yaml --max-runs 2", 1)]
    {
        let text = run(&project, command, status);
        let parts = ["a-1: killed", "/tmp/new: created ", "open for writing", "│ compacting"];
        assert_contains(&text, &parts);
    }
}
