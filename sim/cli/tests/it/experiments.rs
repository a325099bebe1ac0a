//! End-to-end tests of experiments: their report, their findings, and the bugs that the default ones find.

use std::io::{BufRead, BufReader, Read};
use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};

use crate::common::{
    assert_contains, command, directory_with, edit, err, expect_error, expect_status,
    nginx_directory, out, out_json, read, run, run_unwrapped, squall, unwrapped, write,
};

const SCENARIO: &str = "scenario: s
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 2/s}]
phases:
  - {phase: warm-up, for: 1s}
  - {experiment: calm, for: 1s}
  - {experiment: pause, for: 6s, steps: [{pause: web, for: 5s}]}
  - {experiment: kill, for: 3s, steps: [{kill: web, for: 2s}], expect: {success: 100%}}
  - {experiment: idle partition, for: 2s, load: off, steps: [{partition: web, for: 1s}]}
  - {experiment: restart, for: 1s, steps: [{restart: web}]}
allow_ineffective_faults: true
";

/// Returns a report without the lines that depend on real time or on the saved findings.
fn stable_lines(text: &str) -> Vec<&str> {
    let prefixes = ["failed: ", "  new: ", "  ongoing: "];
    text.lines().filter(|line| !prefixes.iter().any(|it| line.starts_with(it))).collect()
}

#[test]
fn each_experiment_has_a_line_and_a_failure_replays_alone() {
    let project = nginx_directory("experiments", &[("s.yaml", SCENARIO)]);
    let text = run(&project, "run s.yaml --keep-going --jobs 1 --junit j.xml --record r.json", 1);
    let parts = [
        "ok calm ok pause FAIL",
        "FAIL kill success was ",
        "ok restart",
        "skip idle partition",
        "replay: squall run squall/findings/s-kill.yaml new: ",
        "failed: 1 finding in 5 experiments",
    ];
    assert_contains(&unwrapped(&text), &parts);
    assert!(text.lines().count() <= 5 + 20, "{text}");
    assert_eq!(
        stable_lines(&text),
        stable_lines(&run(&project, "run s.yaml --keep-going --jobs 3", 1))
    );
    assert_contains(&read(&project, "j.xml"), &["name=\"restart\"/>", "name=\"kill\">"]);
    expect_status(&project, "run r.json", 1);

    let replay = expect_status(&project, "run squall/findings/s-kill.yaml --format json", 1);
    assert_eq!(out_json(&replay)["experiments"].as_array().unwrap().len(), 1);
    expect_status(&project, "run s.yaml --experiment restart", 0);
    expect_error(&project, "run s.yaml --experiment kil", &["did you mean `kill`?"]);

    edit(&project, "s.yaml", ", expect: {success: 100%}", "");
    let text = run(&project, "run s.yaml", 0);
    assert!(text.lines().count() <= 5 + 8 && text.contains("passed: 5 experiments"), "{text}");
    edit(&project, "s.yaml", "{experiment: restart", "{phase: restart");
    expect_error(&project, "run s.yaml", &["a phase cannot follow an experiment"]);
}

#[test]
fn first_failure_ends_the_command_although_a_later_experiment_would_never_end() {
    let scenario = SCENARIO.replace("restart, for: 1s", "restart, for: 100h");
    let project = nginx_directory("experiments-first", &[("s.yaml", &scenario)]);
    let text = run(&project, "run s.yaml --jobs 2 --junit j.xml", 1);
    assert_contains(&text, &["2 experiments did not run", "1 finding in 3 of 5 experiments"]);
    assert_contains(&read(&project, "j.xml"), &["it did not run"]);
    assert_eq!(stable_lines(&text), stable_lines(&run(&project, "run s.yaml --jobs 1", 1)));

    let output = expect_status(&project, "run s.yaml --format json --check-determinism", 1);
    assert_contains(&err(&output), &["deterministic: ", " in 2 runs"]);
    let json = out_json(&output);
    assert_eq!(json["not_run"], serde_json::json!(["idle partition", "restart"]));
    assert_eq!(json["findings"][0]["status"], "ongoing");
    assert_eq!(json["run"]["experiments"].as_array().unwrap().len(), 1);
}

#[test]
fn max_time_ends_experiments_and_a_single_run() {
    let scenario = SCENARIO.replace("calm, for: 1s", "calm, for: 100h");
    let project = nginx_directory("experiments-max-time", &[("s.yaml", &scenario)]);
    for line in ["run s.yaml --max-time 500ms", "run s.yaml --experiment calm --max-time 500ms"] {
        assert_contains(&err(&expect_status(&project, line, 2)), &["`--max-time` was reached"]);
    }
}

#[test]
fn errors_that_the_baseline_has_too_do_not_fail_an_experiment() {
    let scenario = "scenario: s
system: {compose: docker-compose.yml}
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 1/s}
  - {name: missing, get: 'http://localhost:8080/missing', rate: 1/s}
phases:
  - {experiment: a, for: 2s, steps: [{pause: web, for: 1s}]}
  - {experiment: b, for: 1s}
  - {experiment: c, for: 2s, steps: [{pause: web, for: 1s}]}";
    let project = nginx_directory("experiments-baseline", &[("s.yaml", scenario)]);
    edit(&project, "nginx.conf", "location", "location /missing { return 404; } location");
    assert_contains(&run(&project, "run s.yaml", 0), &["passed: 3 experiments"]);
    // A single series cannot continue after a new start.
    assert_contains(
        &run(&project, "run s.yaml --experiment a --experiment c", 2),
        &["`c` did not run"],
    );
}

#[test]
fn experiment_that_healing_cannot_undo_does_not_affect_the_others() {
    let scenario = SCENARIO.replace("calm, for: 1s", "calm, for: 1s, steps: [{scale: {web: 0}}]");
    let project = nginx_directory("experiments-scale", &[("s.yaml", &scenario)]);
    edit(&project, "s.yaml", "{kill: web, for: 2s}", "{load: on}");
    edit(&project, "docker-compose.yml", "    container_name: web\n", "");
    assert_contains(
        &unwrapped(&out(&squall(&project, &["run", "s.yaml"]))),
        &["ok kill", "ok restart"],
    );
}

#[test]
fn settings_that_would_apply_to_one_experiment_of_a_series_are_rejected() {
    let scenario = SCENARIO.replace("warm-up, for: 1s", "warm-up, for: 1s, steps: [pause: web]")
        + "invariants: [recovers]";
    let project = nginx_directory("experiments-settings", &[("s.yaml", &scenario)]);
    let parts = ["until the end of the first experiment", "would check only the last experiment"];
    expect_error(&project, "run s.yaml", &parts);
}

#[test]
fn interrupt_prints_the_results_so_far() {
    let scenario =
        SCENARIO.replace("experiment: restart, for: 1s", "experiment: restart, for: 100h");
    let project = nginx_directory("experiments-interrupt", &[("s.yaml", &scenario)]);
    let mut child = command(&project, &["run", "s.yaml", "--jobs", "1", "--keep-going"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut text = String::new();
    while !text.contains("FAIL") {
        assert_ne!(stdout.read_line(&mut text).unwrap(), 0, "{text}");
    }
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    stdout.read_to_string(&mut text).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_contains(&text, &["web killed", "failed: 1 finding in ", " of 5 experiments"]);
}

#[test]
fn sweep_explores_a_project_without_a_scenario() {
    let project = nginx_directory("experiments-explore", &[]);
    expect_status(&project, "sweep . --explore --seeds 0..2", 0);
    let text = run(&project, "init . --explore --seed 1", 0);
    assert!(text.contains("phase: random faults") && !text.contains("experiment:"), "{text}");
}

fn project(bug: &str) -> PathBuf {
    let compose = format!(
        "services:
  backend: {{image: nginx, x-squall: {{use: emulator}}}}
  api: {{image: 'python:3.11-slim', x-squall: {{use: installed}}, command: python3 -S /app.py, init: true,
    restart: always, depends_on: [backend], volumes: ['./app.py:/app.py:ro'], environment: {{BUG: {bug}}}, ports: ['8000:8000']}}"
    );
    let files = [("compose.yaml", &*compose), ("app.py", include_str!("../experiments/app.py"))];
    directory_with(&format!("experiments-{bug}"), &files)
}

/// Asserts that a default experiment finds a bug of `app.py`, and passes once that is fixed.
fn assert_finds(bug: &str, experiment: &str, options: &[&str], parts: &[&str]) {
    let project = project(bug);
    let args = [&["run", ".", "--experiment", experiment], options].concat();
    let failed = squall(&project, &args);
    assert_contains(
        &unwrapped(&out(&failed)),
        &[&[&*format!("FAIL {experiment}")], parts].concat(),
    );
    edit(&project, "compose.yaml", "{BUG", "{FIXED: 1, BUG");
    let fixed = squall(&project, &args);
    assert_eq!([failed.status.code(), fixed.status.code()], [Some(1), Some(0)], "{}", out(&fixed));
}

#[test]
#[needs(GUESTS, PYTHON)]
fn leak_after_a_client_hangs_up_is_found() {
    assert_finds(
        "hang-up",
        "clients hang up",
        &[],
        &["`GET /` fails: 503 \"no free slot\"", "a request to api failed"],
    );
}

#[test]
#[needs(GUESTS, PYTHON)]
fn call_to_a_third_party_without_a_timeout_is_found() {
    assert_finds(
        "third-party",
        "api.example.com never responds to api",
        &[],
        &["`GET /` fails: 503", "dns returns a host that never responds"],
    );
}

#[test]
#[needs(GUESTS, PYTHON)]
#[ignore = "takes half a minute"]
fn client_that_gives_up_in_a_long_outage_is_found() {
    assert_finds("outage", "backend down for 4 min", &[], &["api last called backend", "gave up"]);
}

#[test]
#[needs(GUESTS, PYTHON)]
#[ignore = "takes half a minute"]
fn accepted_work_that_is_never_finished_is_found() {
    let request = ["--request", r#"curl --json '{"name":"x"}' localhost:8000/"#];
    assert_finds("job", "kill backend", &request, &["never finished", "backend"]);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn service_that_connects_only_at_startup_is_found() {
    let parts = ["`GET /` fails: 503 \"no connection\""];
    assert_finds("connect-once", "restart api without backend", &[], &parts);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn missing_timeout_and_immediate_retries_are_described_and_pass() {
    let lines = [
        ("no-timeout", "a call from api to backend is still waiting after 2 min"),
        ("retries", "api makes 4 calls to backend per request, with no pause between them"),
    ];
    for (bug, line) in lines {
        let project = project(bug);
        let report = || {
            let output = squall(&project, &["run", ".", "--experiment", "backend hangs for 2 min"]);
            assert_eq!(output.status.code(), Some(0), "{}", out(&output));
            unwrapped(&out(&output))
        };

        assert_contains(&report(), &[line]);
        edit(&project, "compose.yaml", "{BUG", "{FIXED: 1, BUG");
        assert!(!report().contains(line));
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn control_distinguishes_a_stalled_consumer_from_a_truncated_list() {
    let scenario = "scenario: s
system: {compose: compose.yaml}
clients:
  - {name: writer, post: 'http://localhost:8000/', json: {name: 'item${id}'}, rate: 2/s, operation: {f: add, value: 'item${id}'}}
  - {name: reader, get: 'http://localhost:8000/', rate: 1/s, operation: {f: read, value: '$[*].name'}}
phases: [{phase: a, for: 1s, load: off}, {phase: b, for: 6s, load: on, steps: [{at: 2s, kill: backend, for: 2s}]}]
invariants: [set: {lag: 2s, allow_truncated_reads: true}]
recovery: false";
    let project = project("stalled");
    write(&project, "s.yaml", scenario);
    assert_contains(&run_unwrapped(&project, "run s.yaml", 1), &["acknowledged writes were lost"]);

    edit(&project, "compose.yaml", "{BUG", "{FIXED: 1, BUG");
    expect_status(&project, "run s.yaml", 0);
    edit(&project, "compose.yaml", "{FIXED", "{LIMIT: 5, FIXED");
    assert_contains(
        &run_unwrapped(&project, "run s.yaml", 2),
        &["no read returns more than 5 items"],
    );
}

#[test]
#[needs(GUESTS, PYTHON)]
#[ignore = "takes a minute"]
fn cluster_is_tested_through_its_leader_and_a_follower() {
    for (bug, failing) in
        [("leader", "kill node-leader"), ("follower", "kill node-follower"), ("none", "")]
    {
        let nodes = (1..=3).map(|number| {
            let ports = if number == 1 { "'8000:8000'" } else { "" };
            format!(
                "  node{number}: {{image: 'python:3.11-slim', x-squall: {{use: installed}}, command: python3 -S /app.py node{number}, \
                 init: true, volumes: ['./app.py:/app.py:ro', /data], environment: {{BUG: {bug}}}, ports: [{ports}]}}\n"
            )
        });
        let compose = format!("services:\n{}", String::from_iter(nodes));
        let files =
            [("compose.yaml", &*compose), ("app.py", include_str!("../experiments/cluster.py"))];
        let project = directory_with(&format!("experiments-cluster-{bug}"), &files);

        for experiment in ["kill node-leader", "kill node-follower"] {
            let request = r#"curl --json '{"name":"x"}' localhost:8000/"#;
            let output =
                squall(&project, &["run", ".", "--request", request, "--experiment", experiment]);
            assert_eq!(
                output.status.code(),
                Some(i32::from(experiment == failing)),
                "{}",
                out(&output)
            );
        }
    }
}

#[test]
fn identical_services_share_their_experiments() {
    let project = nginx_directory("experiments-identical", &[]);
    let node = |name: &str, mode: &str| {
        format!(
            "  {name}: {{image: nginx, x-squall: {{use: emulator}}, environment: {{ID: {name}, MODE: {mode}}}}}\n"
        )
    };
    let others = [node("a1", "x"), node("a2", "x"), node("b1", "x"), node("b2", "y")].concat();
    edit(&project, "docker-compose.yml", "services:\n", &format!("services:\n{others}"));

    expect_status(&project, "init --expand", 0);
    let scenario = read(&project, "scenario.yaml");
    assert_contains(
        &scenario,
        &["experiment: kill a1", "experiment: kill b1", "experiment: kill b2"],
    );
    assert!(!scenario.contains("experiment: kill a2"), "{scenario}");
}
