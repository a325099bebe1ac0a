//! What a pass covers: the lines beside the verdict, and failures that the order of a run could hide.

use std::path::PathBuf;

use crate::common::{
    add_http_program, assert_contains, directory_with, expect_status, out_json, read, run_unwrapped,
};

/// Creates and lists items at `/orders`, and accepts any other write.
const API: &str = r#"
import json, socketserver

orders = []

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        method, path, _ = self.rfile.readline().decode().split()
        lines = iter(lambda: self.rfile.readline().decode().strip().lower(), "")
        headers = dict(line.split(": ", 1) for line in lines)
        data = self.rfile.read(int(headers.get("content-length", 0)))
        if (method, path) == ("POST", "/orders"):
            orders.append(json.loads(data))
        status = 200 if method != "GET" or path == "/orders" else 404
        text = json.dumps(orders if (method, status) == ("GET", 200) else {})
        self.wfile.write(f"HTTP/1.0 {status} X\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

socketserver.TCPServer(("0.0.0.0", 8000), Handler).serve_forever()
"#;

const EXAMPLES: &str = r#"
curl --json '{"name": "tea"}' localhost:8000/orders
curl localhost:8000/orders
curl -X PUT --json '{"name": "coffee"}' localhost:8000/orders/1
curl -X DELETE localhost:8000/orders/1
curl --json '{"amount": 5}' localhost:8000/payments
curl localhost:8000/stock
"#;

/// Creates a project with the server `db`, and the service `api`, which runs `script` once `db` responds.
fn dependent(name: &str, script: &str, restart: &str, scenario: &str) -> PathBuf {
    let program = "image: example/http, x-squall: {use: installed}, stop_signal: SIGKILL, \
                   volumes: ['./http:/usr/local/bin/http']";
    let compose = format!(
        "services:
  db: {{{program}, command: http serve}}
  api: {{{program}, ports: ['80:80'], restart: '{restart}',
    command: [sh, -c, 'until http get db; do sleep 1; done; {script}']}}
"
    );
    let scenario = format!("scenario: s\nsystem: {{compose: compose.yaml}}\n{scenario}");
    let files = [("compose.yaml", compose.as_str()), ("s.yaml", &scenario)];
    let project = directory_with(&format!("coverage-{name}"), &files);
    add_http_program(&project);
    project
}

#[test]
#[needs(GUESTS, PYTHON)]
fn every_format_states_what_was_verified_and_which_examples_were_not_checked() {
    let compose = "services: {api: {image: example/api, x-squall: {use: installed}, ports: ['8000:8000'], \
                   command: [python3, -S, /app/api.py], volumes: ['./app:/app']}}";
    let files = [("compose.yaml", compose), ("app/api.py", API), ("examples.curl", EXAMPLES)];
    let project = directory_with("coverage-examples", &files);
    let line = "run . --request examples.curl --experiment 'check POST /payments' --format json \
                --markdown r.md --html r.html --junit r.xml --record r.json";
    let json = out_json(&expect_status(&project, line, 0));
    let verified = json["verified"].as_str().unwrap();
    let count = json["scope"]["verified"]["read_back"]["POST /orders"].as_u64().unwrap();
    assert_eq!(verified, format!("{count} items created by POST /orders were read back"));
    assert_eq!(json["scope"]["unchecked"].as_array().unwrap().len(), 4, "{json}");

    let parts = [
        verified,
        "PUT /orders/1, DELETE /orders/1: it changes an item that no earlier example creates",
        "POST /payments: no read shows its effect",
        "GET /stock: it checks no write, and fails before the first write: status 404",
    ];
    let texts =
        ["", "--verbose"].map(|it| run_unwrapped(&project, &format!("report r.json {it}"), 0));
    let files = ["r.md", "r.html", "r.xml"].map(|file| read(&project, file));
    texts.iter().chain(&files).for_each(|report| assert_contains(report, &parts));
    let quiet = run_unwrapped(&project, "report r.json --quiet", 0);
    assert_contains(&quiet, &["not checked: DELETE /orders/1, GET /stock"]);
}

#[test]
#[needs(GUESTS)]
fn line_of_an_experiment_names_a_service_that_exited() {
    let phases = "phases:
  - {phase: warm-up, for: 3s}
  - {experiment: kill db, for: 4s, steps: [{kill: db, for: 3s}]}";
    let script = "while http get db 1; do sleep 1; done; exit 3";
    let project = dependent("exit", script, "always", phases);
    assert_contains(
        &run_unwrapped(&project, "run s.yaml", 0),
        &["ok kill db api exits with status 3"],
    );
}

#[test]
#[needs(GUESTS)]
fn restart_does_not_hide_a_late_effect_of_an_earlier_experiment() {
    // Every second experiment is in the same series.
    let phases = "phases:
  - {phase: warm-up, for: 3s}
  - {experiment: kill db, for: 4s, steps: [{kill: db, for: 3s}]}
  - {experiment: calm, for: 1s}
  - {experiment: kill api, for: 2s, steps: [{kill: api, for: 1s}]}";
    let script = "while http get db 1; do sleep 1; done; sleep 20; exit 3";
    let text = run_unwrapped(&dependent("late", script, "no", phases), "run s.yaml", 1);
    assert_contains(&text, &["exited with status 3", "findings/s-kill-db.yaml"]);
}

#[test]
#[needs(GUESTS)]
fn negative_control_stops_its_services_after_the_startup() {
    let scenario = "negative_control: [db]
clients: [{name: load, get: 'http://localhost:80/', rate: 2/s}]
phases: [{phase: warm-up, for: 6s}, {phase: steady, for: 1s, expect: {success: 100%}}]";
    let project = dependent("control", "sleep 3; http get db && exec http serve", "no", scenario);
    assert_contains(
        &run_unwrapped(&project, "run s.yaml", 2),
        &["the checks also pass without db"],
    );
}
