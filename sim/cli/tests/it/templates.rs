//! Tests workloads that need no scenario: test templates, `--test`, and services that run tests.

use std::path::Path;

use crate::common::{
    add_http_program, combined, command, directory, read, unwrapped, write, write_executable,
};
use crate::images::save;

/// Runs `squall`, and returns its exit status and all its output.
fn squall(project: &Path, args: &[&str]) -> (i32, String) {
    let output =
        command(project, args).env("SQUALL_IMAGES", project.join("store")).output().unwrap();
    let text = unwrapped(&combined(&output));
    (output.status.code().unwrap(), text)
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn antithesis_test_commands_run_after_setup_and_shrink_to_those_that_fail() {
    let project = directory("template");
    save(&project.join("web.tar"));
    let setup = r#"sleep 2; touch /tmp/up; echo '{"antithesis_setup": {"status": "complete"}}' >$ANTITHESIS_OUTPUT_DIR/sdk.jsonl; sleep 999"#;
    let compose = "services:
  client:
    image: acme/web:1
    user: root
    entrypoint: /opt/antithesis/test/v1/t/helper_main
    healthcheck: {disable: true}
    volumes: ['./t:/opt/antithesis/test/v1/t']";
    let scenario = "scenario: x\nsystem: {compose: compose.yaml, images: web.tar}\nphases: [{phase: run, for: 5s}]";
    write(&project, "compose.yaml", compose);
    write(&project, "x.yaml", scenario);
    for (name, script) in [
        ("helper_main", setup),
        ("first_init", "test -e /tmp/up && touch /tmp/rows"),
        ("singleton_driver_add", "echo >>/tmp/rows"),
        ("finally_empty", "test ! -s /tmp/rows"),
        ("eventually_exists", "test -e /tmp/rows"),
    ] {
        write_executable(&project.join("t"), name, &format!("#!/bin/sh\n{script}\n"));
    }
    let generate = |seed: &str| squall(&project, &["init", "x.yaml", "--seed", seed]).1;
    let mut seeds = (0..20).map(|seed| seed.to_string());
    let seed = seeds.find(|seed| generate(seed).contains("finally_empty")).unwrap();
    let args = ["run", "x.yaml", "--seed", &seed, "--format", "json"];
    let (status, text) = squall(&project, &args);
    let unmet = text.split_once("\"unmet\"").map_or("", |(_, unmet)| unmet);
    assert!(status == 1 && unmet.contains("eventually_exists exits with 0"), "{text}");
    let (status, text) =
        squall(&project, &["shrink", "x.yaml", "--seed", &seed, "--max-runs", "8"]);
    assert!(status == 1 && text.contains(": finally_empty exits with 0"), "{text}");
    let shrunk = read(&project, "x-shrunk.yaml");
    assert!(shrunk.contains("first_init") && shrunk.contains("singleton_driver_add"), "{shrunk}");
}

#[test]
#[needs(GUESTS)]
fn test_flag_overrides_a_service_command_and_appears_in_the_replay_command() {
    let project = directory("test-option");
    add_http_program(&project);
    let compose = "services:\n  web: {image: nginx, x-squall: {use: emulator}}\n  tests: {image: busybox, x-squall: {use: installed}, command: sh -c 'sleep 3; exit 1', \
        volumes: [./http:/usr/local/bin/http]}";
    write(&project, "compose.yaml", compose);
    let (status, text) = squall(&project, &["run", "."]);
    assert!(status == 1 && text.contains("was not restarted") && text.contains("--test"), "{text}");
    let test = "tests: sh -c 'sleep 2; http get web 0.01'";
    let (status, text) = squall(&project, &["run", ".", "--test", test]);
    assert_eq!(status, 0, "{text}");
    let args =
        ["sweep", ".", "--test", test, "--explore", "--until-failure", "--shrink", "--jobs=1"];
    let (status, text) = squall(&project, &args);
    let quoted = r"--test 'tests: sh -c '\''sleep 2; http get web 0.01'\''' --explore";
    assert!(status == 1 && text.contains(quoted) && text.contains("runs: 1 step"), "{text}");
    assert!(text.contains("replayed to the same trace"), "{text}");
}
