//! Tests the output of `squall shrink` in another directory, and after an interrupt.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};

use crate::common::{command, directory, err, had_real_programs, squall};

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

/// Creates a project with the scenario in `system/`. Returns `None` if guests cannot run.
fn project(name: &str) -> Option<PathBuf> {
    let project = directory(name);
    for name in ["system", "failures"] {
        fs::create_dir(project.join(name)).unwrap();
    }
    for (name, text) in [
        ("compose.yaml", "services: {a: {image: acme/a}}"),
        ("idle.sh", "exec sleep infinity"),
        ("workload.sh", "until [ -e /tmp/stop ]; do sleep 0.01; done; exit 3"),
        ("x.yaml", SCENARIO),
    ] {
        fs::write(project.join("system").join(name), text).unwrap();
    }
    had_real_programs(&squall(&project, &["run", "system/x.yaml"])).then_some(project)
}

#[test]
fn interrupted_shrink_writes_a_file_that_replays_from_another_directory() {
    let Some(project) = project("shrink-interrupted") else { return };
    let args = ["shrink", "system/x.yaml", "--output", "failures/x.yaml"];
    let mut child = command(&project, &args).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("fails at seed")));
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = lines.collect::<Vec<_>>().join("\n");
    assert_eq!(child.wait().unwrap().code(), Some(2), "{output}");
    let (_, replay) = output.split_once("replay: squall ").expect(&output);
    assert!(replay.starts_with("run failures/x.yaml --expect-trace"), "{replay}");
    let replayed = squall(&project, &Vec::from_iter(replay.split(' ')));
    assert_eq!(replayed.status.code(), Some(1), "{}", err(&replayed));
    let text = fs::read_to_string(project.join("failures/x.yaml")).unwrap();
    assert!(text.contains("compose: ../system/compose.yaml"), "{text}");
}
