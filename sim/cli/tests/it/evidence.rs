//! Tests of the evidence for a request or a startup that fails without faults.

use std::path::PathBuf;

use crate::common::{assert_contains, directory_with, run, run_unwrapped};

/// Fails each POST after it has tried its dependencies. With an argument, exits at that point.
const API: &str = r#"
import socket, sys
def connect():
    for address in ("api.payments.example", 443), ("db", 5432), ("203.0.113.9", 25):
        try: socket.create_connection(address, 0.1)
        except OSError: pass
    print("no such table: orders, password hunter-22", flush=True)
if sys.argv[1:]: connect(); sys.exit(1)
print("unrelated error", flush=True)
server = socket.create_server(("", 80))
while True:
    with server.accept()[0] as client:
        is_write = client.recv(9999).startswith(b"POST")
        if is_write: connect()
        client.send(b"HTTP/1.0 503 X\r\n\r\ntry later" if is_write else b"HTTP/1.0 200 OK\r\n\r\n[]")
"#;

const EVIDENCE: [&str; 4] = [
    "api | no such table: orders",
    "api: the lookup of api.payments.example failed",
    "api: the connection to db:5432 failed: connection refused",
    "api: the connection to 203.0.113.9:25 failed",
];

fn project(name: &str, keys: &str) -> PathBuf {
    let compose = format!(
        "services:
  db: {{image: nginx, container_name: db, x-squall: {{use: emulator}}}}
  api: {{image: python, container_name: api, x-squall: {{use: installed}}, ports: ['80:80'], {keys}
    entrypoint: python3 -S /api.py, volumes: [./api.py:/api.py], depends_on: [db],
    environment: {{DB_PASSWORD: hunter-22}}}}"
    );
    let scenario = "scenario: x
system: {compose: compose.yaml}
clients:
  - {name: read, get: 'http://localhost/', rate: 1/s}
  - {name: write, post: 'http://localhost/', rate: 1/s}
phases: [{phase: all, for: 3s, expect: {success: 100%}}]";
    directory_with(name, &[("compose.yaml", &compose), ("api.py", API), ("x.yaml", scenario)])
}

#[test]
#[needs(GUESTS, PYTHON)]
fn failed_request_has_its_response_log_lines_lookups_and_connections() {
    let project = project("evidence-request", "");
    let example = "compose.yaml --request 'curl -d name=x localhost/orders'";
    for (line, status) in
        [(&*format!("run {example}"), 2), (&format!("sweep {example}"), 2), ("run x.yaml", 1)]
    {
        let text = run_unwrapped(&project, line, status);
        assert_contains(&text, &[&EVIDENCE[..], &[": status 503 try later"]].concat());
        assert!(!text.contains("unrelated") && !text.contains("hunter-22"), "{text}");
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn failed_startup_has_its_log_lines_lookups_and_connections() {
    let project = project("evidence-startup", "command: exit, healthcheck: {test: 'false'},");
    for (line, status) in [("run compose.yaml", 2), ("run x.yaml", 1)] {
        assert_contains(&run(&project, line, status), &EVIDENCE);
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn unhealthy_container_has_the_output_of_its_health_check() {
    for (test, part) in
        [("ls, /ready", "failed with status 2: ls: "), ("sleep, 9s", "did not finish (sleep 9s)")]
    {
        let keys = format!("healthcheck: {{test: [CMD, {test}], interval: 1s, timeout: 1s}},");
        assert_contains(
            &run_unwrapped(&project("evidence-health", &keys), "run x.yaml", 1),
            &[part],
        );
    }
}
