//! `--request`: each source of examples, the hint that shows the option, and its errors.

use std::path::{Path, PathBuf};

use serde_json::json;

use crate::common::{
    NGINX, NGINX_COMPOSE, assert_contains, combined, directory_with, err, expect_status, out, read,
    run, squall, unwrapped, write,
};

/// Has no OpenAPI document at a well-known path, and rejects a foreign `Origin`.
const API: &str = r#"
import json, socketserver

orders = []
body = {"content": {"application/json": {"schema": {"properties": {"name": {"type": "string"}}}}}}
spec = {"openapi": "3.0.3", "paths": {"/orders": {"get": {}, "post": {"requestBody": body}}}}

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        method, path, _ = self.rfile.readline().decode().split()
        lines = iter(lambda: self.rfile.readline().decode().strip().lower(), "")
        headers = dict(line.split(": ", 1) for line in lines)
        data = self.rfile.read(int(headers.get("content-length", 0)))
        own = "http://" + headers["host"]
        result = {"/orders": orders, "/contract": spec}.get(path.split("?")[0])
        status = 404 if result is None else 200 if headers.get("origin", own) == own else 403
        if method == "POST" and status == 200:
            status, result = 201, json.loads(data)
            orders.append(result)
        text = json.dumps(result)
        head = f"HTTP/1.0 {status} X\r\nContent-Type: application/json\r\nContent-Length: {len(text)}"
        self.wfile.write(f"{head}\r\n\r\n{text}".encode())

socketserver.TCPServer(("0.0.0.0", 8000), Handler).serve_forever()
"#;

const TEST: &str = r#"set -e
curl -sf -H 'Content-Type: application/json' -d '{"name":"first"}' "$1:8000/orders"
curl -sf "$1:8000/orders"
"#;

/// Creates a project in which `API` has these `ports`, behind another entry point.
fn project(name: &str, ports: &str) -> PathBuf {
    let compose = format!(
        "{NGINX_COMPOSE}  api:
    image: example/api
    x-squall: {{use: installed}}
    command: [python3, -S, /app/api.py]
    volumes: ['./app:/app']
    expose: [8000]
    ports: [{ports}]
  tests:
    image: example/tests
    x-squall: {{use: installed}}
    command: [sh, /app/test.sh, api]
    volumes: ['./app:/app']
"
    );
    let files = [("app/api.py", API), ("app/test.sh", TEST), ("nginx.conf", NGINX)];
    let project = directory_with(&format!("requests-{name}"), &files);
    write(&project, "compose.yaml", &compose);
    project
}

/// Asserts that `squall init` derives a write from `example`, and that the scenario has `parts`.
#[track_caller]
fn assert_derives(project: &Path, example: &str, parts: &[&str]) {
    let output = squall(project, &["init", "--expand", "--output", "-", "--request", example]);
    assert!(output.status.success(), "{}", combined(&output));
    let text = unwrapped(&out(&output));
    assert_contains(&text, &["- set:", "/orders"]);
    assert_contains(&text, parts);
}

fn static_site(name: &str) -> PathBuf {
    let compose = format!(
        "{NGINX_COMPOSE}  tests: {{image: example/tests, x-squall: {{use: installed}}, profiles: [ci]}}\n"
    );
    let files = [("compose.yaml", compose.as_str()), ("nginx.conf", NGINX)];
    directory_with(&format!("requests-{name}"), &files)
}

#[test]
#[needs(GUESTS, PYTHON)]
fn curl_command_is_sent_to_the_entry_point_of_its_port() {
    let curl = r#"curl --json '{"name":"x"}' 127.0.0.1:9000/orders | jq"#;
    let client = "http://localhost:9000/orders";
    assert_derives(&project("curl", "'9000:8000'"), curl, &[client]);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn har_file_of_a_public_host_is_sent_to_the_entry_point_that_has_its_paths() {
    let entry = |method: &str, body: &str, response: &str| {
        let headers = json!([{"name": "Origin", "value": "https://shop.test"}]);
        let content = |text: &str| json!({"mimeType": "application/json", "text": text});
        let url = "https://shop.test/orders";
        json!({
            "request": {"method": method, "url": url, "headers": headers, "postData": content(body)},
            "response": {"status": 200, "content": content(response)},
        })
    };
    let item = r#"{"name":"first"}"#;
    let entries = [entry("POST", item, item), entry("GET", "", &format!("[{item}]"))];
    let project = project("har", "'9000:8000'");
    write(&project, "export", &json!({"log": {"entries": entries}}).to_string());
    assert_derives(&project, "export", &["shop.test:443 are sent to http://localhost:9000"]);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn openapi_file_or_url_replaces_the_search() {
    let project = project("openapi", "'9000:8000'");
    let document = "openapi: 3.0.3
paths:
  /orders:
    get: {}
    post: {requestBody: {content: {application/json: {schema: {properties: {name: {type: string}}}}}}}";
    write(&project, "contract.txt", document);
    assert_derives(&project, "contract.txt", &["contract.txt"]);
    assert_derives(&project, "http://localhost:9000/contract", &["localhost:9000/contract"]);
}

#[test]
#[needs(GUESTS, CURL, PYTHON)]
fn requests_of_tests_are_recorded_and_the_tests_do_not_run_in_the_scenario() {
    let parts = ["http://api:8000/orders", "exclude: tests"];
    assert_derives(&project("tests", ""), "tests: sh /app/test.sh api", &parts);
    let parts = ["api:8000 are sent to http://localhost:9000"];
    assert_derives(&project("loopback", "'9000:8000'"), "api: sh /app/test.sh localhost", &parts);
}

#[test]
#[needs(GUESTS)]
fn tests_that_send_no_http_are_inconclusive() {
    let output = squall(&static_site("no-http"), &["run", ".", "--request", "tests: true"]);
    assert_eq!(output.status.code(), Some(2), "{}", combined(&output));
    assert_contains(&unwrapped(&out(&output)), &["the tests got no plaintext HTTP/1 response"]);
}

#[test]
fn help_shows_the_option_if_no_write_is_known() {
    let output = expect_status(&static_site("hint"), "run .", 0);
    let hint =
        "--request 'curl -d BODY URL', or with your tests: `squall init --test 'tests: CMD'`";
    assert_contains(&err(&output), &[hint]);
}

#[test]
fn unverified_write_is_inconclusive_and_its_credentials_are_not_recorded() {
    let project = static_site("unverified");
    let option = "--request 'curl -u ann:hunter2x -d name=x localhost:8080/orders'";
    let text = unwrapped(&run(&project, &format!("run . {option} --record run.json"), 2));
    assert_contains(&text, &["no write example could be verified", "'*** POST /orders'"]);
    assert!(!text.contains("--expand") && !text.contains("are sent to"), "{text}");
    assert!(!(text + &read(&project, "run.json")).contains("hunter2x"));
    assert_contains(&run(&project, "run run.json", 254), &["pass the original `--request` again"]);
    run(&project, &format!("run run.json {option}"), 2);
}

#[test]
fn invalid_example_is_named_and_starts_nothing() {
    let project = static_site("invalid");
    write(&project, "notes.json", "{}");
    write(&project, "other/s.yaml", "scenario: s\nsystem: {compose: ../compose.yaml}\n");
    for (arguments, problem) in [
        (
            ". --request 'curl localhost' --request 'curl -T a x'",
            "`--request` 2: the curl option `-T`",
        ),
        (". --request missing.har", "expected a curl command, an existing file"),
        (". --request 'POST /orders'", "write --request 'curl -d"),
        (". --request curl -d a=1 localhost/x", "quote the whole command: --request 'curl"),
        (". --test tests: pytest -x", "quote the whole command: --test 'tests:"),
        (". --request notes.json", "notes.json is not an OpenAPI document"),
        (". --request 'curl -d @/etc/passwd x'", "--allow-path"),
        (". --request 'tets: pytest'", "no service `tets`"),
        (". --request 'curl x' --test 'tests: true'", "cannot be used with `--test`"),
        ("other/s.yaml --request 'curl x'", "other/s.yaml lacks help: add `experiments: default`"),
    ] {
        assert_contains(&unwrapped(&run(&project, &format!("run {arguments}"), 254)), &[problem]);
    }
}
