//! Plants a bug against each way in which the default run saves time.

use std::path::PathBuf;

use serde_json::Value;

use crate::common::{
    assert_contains, directory_with, expect_status, out_json, read, run, run_unwrapped, write,
};

/// Returns a project with `app.py`. `check` is the health check of `api`, if it has one.
fn project(bug: &str, check: Option<&str>) -> PathBuf {
    let service = |name: &str, keys: &str| {
        format!(
            "  {name}: {{image: example/{name}, x-squall: {{use: installed}}, restart: always, init: true, \
             command: /usr/bin/python3 -S /app.py {name}, volumes: ['./app.py:/app.py:ro']{keys}}}\n"
        )
    };
    let check = check.map(|test| {
        format!(", healthcheck: {{test: [CMD, bash, -c, '{test}'], interval: 10s, retries: 5}}")
    });
    let keys =
        format!(", ports: ['8000:8000'], environment: {{BUG: {bug}}}{}", check.unwrap_or_default());
    let compose =
        format!("services:\n{}{}{}", service("api", &keys), service("a", ""), service("b", ""));
    let files = [("compose.yaml", &*compose), ("app.py", include_str!("shortcuts/app.py"))];
    directory_with(&format!("shortcuts-{bug}"), &files)
}

#[test]
#[needs(GUESTS, PYTHON)]
fn members_of_a_group_run_alone_if_a_caller_has_restarted() {
    let project = project("hidden-by-restart", None);
    run(&project, "run . --experiment 'kill a, b'", 0);
    let text = run_unwrapped(&project, "run .", 1);
    assert_contains(&text, &["FAIL kill a", "squall/findings/kill-a.yaml"]);
    assert!(!text.contains("kill a, b"), "{text}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn failure_that_needs_both_faults_of_a_group_is_a_note() {
    let project = project("needs-both-faults", None);
    let text = run(&project, "run .", 0);
    assert_contains(
        &text,
        &["`kill a, b` fails, but each of its faults passes alone", "ok    kill b "],
    );
    let command = text.lines().find_map(|line| line.trim().strip_prefix("squall ")).unwrap();
    run(&project, command, 1);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn each_killed_member_of_a_group_gets_enough_requests() {
    for bug in ["second-call-leaks", "breaker-stays-open"] {
        run(&project(bug, None), "run . --experiment 'kill a, b'", 1);
    }
}

#[test]
#[needs(GUESTS, PYTHON, CURL)]
fn health_check_of_a_caller_continues_during_an_outage() {
    let check = "curl -fs localhost:8000/health";
    run(&project("health-leak", Some(check)), "run . --experiment 'a, b down for 4 min'", 1);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn caller_gets_its_dependencies_back_after_its_second_failed_start() {
    let line = "run . --experiment 'restart api without a, b' --format json";
    let json = out_json(&expect_status(&project("exits", None), line, 0));
    assert_eq!(json["experiments"][0]["exits"][0]["count"], 2, "{json}");
    expect_status(&project("second-start", None), line, 1);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn series_has_the_long_quiet_period_only_after_a_probe_that_does_not_succeed() {
    // The check changes 28 s after the last fault.
    let scenario = "scenario: s
system: {compose: compose.yaml}
clients: [{name: load, get: 'http://localhost:8000/', rate: 1/s}]
phases:
  - {phase: warm-up, for: 1s}
  - {experiment: first, for: 1s}
  - experiment: second
    for: 2s
    steps:
      - {pause: a, for: 1s}
      - {at: 1s, exec: {service: api, affects: api, command: [bash, -c, 'echo $((EPOCHSECONDS + 28)) >/tmp/t']}}
";
    let quiet_s = |name: &str, then: &str, experiments: &str, status| {
        let check = format!("read t </tmp/t && [ $$EPOCHSECONDS -ge $$t ] || exit 0; {then}");
        let project = project(name, Some(&check));
        write(&project, "s.yaml", scenario);
        run(&project, &format!("run s.yaml {experiments} --record r.json"), status);
        let record: Value = serde_json::from_str(&read(&project, "r.json")).unwrap();
        let [start, end] =
            ["start", "end"].map(|key| record["quiet_period_us"][key].as_u64().unwrap());
        (end - start) / 1_000_000
    };

    let both = "--experiment first --experiment second";
    assert!(quiet_s("healthy", "true", both, 0) <= 42);
    assert!(quiet_s("alone", "true", "--experiment second", 0) > 200);
    quiet_s("fails", "false", both, 1);
    assert!(quiet_s("hangs", "sleep 99", both, 0) > 200);
}
