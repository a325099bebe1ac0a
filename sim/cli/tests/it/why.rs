//! End-to-end tests of `squall why`.

use std::path::{Path, PathBuf};

use crate::common::{
    add_http_program, assert_contains, directory_with, edit, err, expect_status, nginx_directory,
    out, out_json, read, run, run_unwrapped, squall, squall_line, write,
};

const SCENARIO: &str = "
scenario: dies
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 1s}]
phases: [{phase: killed, for: 2s, steps: [{at: 0s, kill: web}], expect: {success: 100%}}]
";

#[test]
fn failed_run_prints_a_command_that_explains_the_failed_request() {
    let directory = nginx_directory("why", &[("f.yaml", SCENARIO)]);
    let text = out(&expect_status(&directory, "run f.yaml", 1));
    let command = text.lines().find_map(|line| line.trim().strip_prefix("why: squall "));
    let command: Vec<&str> = command.unwrap_or_else(|| panic!("{text}")).split(' ').collect();
    let why = squall(&directory, &command);
    assert_eq!(why.status.code(), Some(0), "{}", err(&why));
    let number = command.last().unwrap();
    let text = out(&why);
    assert!(text.starts_with(&format!("Request {number} failed")), "{text}");
    assert!(text.contains("load called web, which was killed at "), "{text}");

    // Once the port is no longer published, a request fails without sending a packet.
    let text = out(&squall(&directory, &["why", "f.yaml", "--trace-request", "15"]));
    assert!(text.contains("; the latest fault was web: killed at "), "{text}");

    // Without `--trace-request`, the same request is selected.
    let json = out_json(&squall_line(&directory, "why f.yaml --format json --svg why.svg"));
    assert_eq!(json["request"].to_string(), *number);
    assert_eq!(json["faults"][0]["what"], "killed");
    let svg = read(&directory, "why.svg");
    assert!(svg.starts_with("<svg") && svg.contains("killed"), "{svg}");

    let none = expect_status(&directory, "why f.yaml --trace-request 812", 254);
    assert_eq!(out(&none), "");
    assert_contains(&err(&none), &["there is no request 812: "]);
}

/// Creates the order system with a bug of `app.py`, and these services in addition to Redis.
pub(crate) fn orders(test: &str, bug: &str, services: &[&str]) -> PathBuf {
    let is_durable = !["encoded", "snapshots-only"].contains(&bug);
    let options = if is_durable { " --appendonly yes --appendfsync always" } else { "" };
    let mut compose = format!(
        "volumes: {{data: {{}}}}\nservices:\n  redis: {{image: 'redis:7', x-squall: {{use: installed}}, \
         command: redis-server{options}, restart: always, volumes: ['data:/data']}}\n"
    );
    for service in services {
        let ports = if *service == "api" { "'8000:8000'" } else { "" };
        compose += &format!(
            "  {service}: {{image: 'python:3.11-slim', x-squall: {{use: installed}}, command: python3 /app/app.py {service}, \
             volumes: ['./app.py:/app/app.py:ro'], restart: always, environment: {{BUG: {bug}}}, \
             depends_on: [redis], ports: [{ports}]}}\n"
        );
    }
    let files = [("compose.yaml", compose.as_str()), ("app.py", include_str!("../orders/app.py"))];
    directory_with(&format!("why-{test}-{bug}"), &files)
}

/// Runs `command` on a short scenario in which `step` interrupts a series of writes.
fn interrupt_writes(bug: &str, services: &[&str], step: &str, command: &str) -> String {
    let project = orders("short", bug, services);
    // These edits reduce the syscalls at startup and while idle.
    edit(&project, "compose.yaml", "python3 ", "python3 -S ");
    edit(&project, "compose.yaml", "redis-server", "redis-server --hz 1");
    edit(&project, "app.py", r#""jobs", "2")"#, r#""jobs", "0", timeout=None)"#);
    let scenario = format!(
        "scenario: x
system: {{compose: compose.yaml}}
clients:
  - {{name: writer, post: 'http://localhost:8000/orders', json: {{name: 'order${{id}}'}},
      think_time: 1s, operation: {{f: add, value: 'order${{id}}'}}}}
  - {{name: reader, get: 'http://localhost:8000/orders', rate: 1/s,
      operation: {{f: read, value: '$[*].name'}}}}
phases:
  - {{phase: start, for: 1s}}
  - phase: fault
    for: 5s
    steps: [{{at: 980ms, load: {{writer: 1ms}}}}, {{at: 1s, load: {{writer: on}}}}, {{at: 1s, for: 2s, {step}}}]
invariants: [set]"
    );
    write(&project, "x.yaml", &scenario);
    run_unwrapped(&project, &format!("{command} x.yaml"), i32::from(command == "run"))
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn run_names_the_hop_and_the_fault_of_a_lost_write() {
    let text = interrupt_writes("queue-pop", &["api", "worker"], "kill: worker", "run");
    let parts = [
        " acknowledged write",
        "worker received a write, and never forwarded it",
        "redis → worker \"order",
        "worker killed, ready again at",
    ];
    assert_contains(&text, &parts);
    assert!(!text.contains("read →") && !text.contains("appendfsync"), "{text}");
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn write_that_a_datastore_did_not_persist_is_reported_with_its_settings() {
    let text = interrupt_writes("snapshots-only", &["api"], "kill: redis", "run");
    assert_contains(
        &text,
        &[
            "redis stopped before a write appeared in any of its files",
            "only with `appendonly yes` and `appendfsync always`",
        ],
    );
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn lost_update_is_explained_by_the_concurrent_request() {
    let project = orders("update", "lost-update", &["api"]);
    let run = squall(&project, &["run", ".", "--experiment", "no faults, 4 concurrent writers"]);
    let parts = [
        "a concurrent request stored the values in redis again, and omitted one",
        "with the earlier values, and without",
    ];
    assert_contains(&crate::common::unwrapped(&out(&run)), &parts);
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn why_names_the_repeated_hop_of_a_duplicate_and_shows_file_writes() {
    let step = "partition: {between: redis, and: [ledger]}";
    let text = interrupt_writes("retry", &["api", "ledger"], step, "why");
    let parts = [
        " duplicated",
        "api sent the same write again, to ledger",
        "fault partition: redis and ledger",
        "redis wrote it to /",
        ".aof",
    ];
    assert_contains(&text, &parts);
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn loss_behind_an_encoded_hop_is_not_attributed_to_the_last_visible_host() {
    let text = interrupt_writes("encoded", &["api"], "kill: redis", "why");
    let parts = ["was last seen in api", "api also called redis", "fault redis: killed"];
    assert_contains(&text, &parts);
    assert!(!text.contains("help:"), "{text}");
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn write_that_is_stored_and_not_read_is_only_reported_as_last_seen() {
    let text = interrupt_writes("stale-cache", &["api"], "kill: redis", "run");
    let parts = [
        "a missing write was last seen in redis",
        "api | serving the cached list",
        "redis got no request during the last read",
    ];
    assert_contains(&text, &parts);
    assert!(!text.contains("help:"), "{text}");
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn service_that_has_had_a_write_is_not_reported_as_never_reached() {
    let text = interrupt_writes("round-trip", &["api", "ledger"], "kill: redis", "run");
    assert_contains(&text, &["ledger → redis"]);
    assert!(!text.contains("never reached"), "{text}");
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn writes_outside_a_volume_are_reported_as_lost_with_their_container() {
    let project = orders("replaced", "none", &["api"]);
    edit(&project, "compose.yaml", "redis-server", "redis-server --dir /tmp");
    let output = squall(&project, &["run", ".", "--experiment", "replace redis"]);
    let headline = "no write survived the replacement of the container of redis";
    assert_contains(&(crate::common::unwrapped(&out(&output)) + &err(&output)), &[headline]);
}

#[test]
fn failed_request_of_a_client_with_several_is_named() {
    let client =
        "login: [get: 'http://localhost:8080/login'], flow: [get: 'http://localhost:8080/']";
    let scenario = SCENARIO.replace("get: 'http://localhost:8080/'", client);
    let project =
        nginx_directory("why-login", &[("f.yaml", &scenario.replace("kill: web", "heal: all"))]);
    edit(&project, "nginx.conf", "location", "location /login { return 500; } location");
    assert_contains(&run(&project, "run f.yaml", 1), &["`GET /login` fails: 500"]);
}

#[test]
fn wrong_total_is_explained_by_a_transfer_that_repeated_a_write() {
    let line = "run scenarios/splitdim/three-faults.yaml --variant buggy --seed 1";
    let text = run(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")), line, 1);
    let (_, explanation) =
        text.split_once("called kvstore again after it got no response").expect(&text);
    assert!(explanation.contains("25% loss") && !explanation.contains("killed"), "{text}");

    // The same account is written twice, with consecutive versions.
    let puts = explanation
        .lines()
        .filter_map(|line| line.split_once("POST /api/put ")?.1.rsplit_once(": "));
    let puts =
        Vec::from_iter(puts.map(|(body, result)| {
            (serde_json::from_str::<serde_json::Value>(body).unwrap(), result)
        }));
    let position = puts.iter().position(|(_, result)| *result == "response not read").expect(&text);
    let [(first, _), (again, _)] = [&puts[position], &puts[position + 1]];
    assert_eq!(first["key"], again["key"], "{text}");
    assert_eq!(first["version"].as_i64().map(|it| it + 1), again["version"].as_i64(), "{text}");
}

#[test]
#[needs(GUESTS)]
fn failed_command_is_explained_with_its_requests_and_the_earlier_fault() {
    let compose = "services: {web: {image: nginx, x-squall: {use: emulator}},
        tests: {image: example/tests, command: [sleep, infinity], volumes: [./http:/usr/local/bin/http]}}";
    let scenario = "scenario: x
system: {compose: compose.yaml, use: {tests: installed}}
phases:
  - phase: a
    workload: {service: tests, command: 'http get web/first 1; sleep 2; http get web/second 1'}
    steps: [{at: 1s, partition: {between: web, and: [tests]}}]";
    let project = directory_with("why-command", &[("compose.yaml", compose), ("x.yaml", scenario)]);
    add_http_program(&project);
    let text = run_unwrapped(&project, "run x.yaml --record run.json", 1);
    assert_contains(&text, &["why: squall why x.yaml"]);
    let record: serde_json::Value = serde_json::from_str(&read(&project, "run.json")).unwrap();
    assert_eq!(record["exchanges"]["0"]["url"], "http://web/first");
    assert_eq!(record["requests"][1]["outcome"]["failure"], "timeout");
    assert_eq!(record["summary"]["phases"][0]["requests"], 0, "checks do not see them");
    let text = out(&expect_status(&project, "why run.json", 0));
    let parts = [
        "exited with status 28",
        "partition: web and tests, until",
        "may be unrelated",
        "Request 1 failed (timeout)",
    ];
    assert_contains(&text, &parts);
}

#[test]
#[needs(GUESTS)]
fn crash_is_explained_without_any_request() {
    let compose =
        "services: {app: {image: example/app, command: [sh, -c, 'sleep 2; echo oops; exit 139']}}";
    let scenario = "scenario: x
system: {compose: compose.yaml, use: {app: installed}}
phases: [{phase: a, for: 4s}]";
    let project = directory_with("why-crash", &[("compose.yaml", compose), ("x.yaml", scenario)]);
    let text = run_unwrapped(&project, "why x.yaml", 0);
    assert_contains(
        &text,
        &["no-crash: ", "crashed with SIGSEGV", "its last line: oops", "and was not restarted"],
    );
    let json = out_json(&expect_status(&project, "why x.yaml --format json", 0));
    assert_eq!(json["check"]["name"], "no-crash");
    assert_eq!(json["signature"]["class"], "SIGSEGV in app");
}
