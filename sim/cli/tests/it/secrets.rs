//! Tests that no output contains a project's secrets, or a program's escape sequences, markup or CI
//! commands.

use std::path::Path;

use serde_json::Value;

use crate::common::{
    assert_contains, command, directory, directory_with, err, expect_status, nginx_directory, out,
    out_json, read, squall, write,
};

/// Every secret contains `hunter`. `OUTPUT` is what a hostile program prints.
const DOTENV: &str = "DB_PASSWORD='hunter 1/\"x'
API_TOKEN=hunter-2
POSTGRES_PASSWORD=postgres
CACHE_URL=redis://app:hunter-3@cache
OUTPUT='\u{1b}]0;title\u{7}\u{1b}[2J\u{9b}\u{202e}\u{1}</script><img src=x>]]>[a](b)##[error]'
";

const COMPOSE: &str = r#"
services:
  web:
    image: nginx
    x-squall: {use: emulator}
    ports: ['8080:80']
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
  job:
    image: busybox
    x-squall: {use: emulator}
    env_file: .env
    environment: {FROM_FILE: hunter-4, BASIC: 'Basic YXBwOmh1bnRlci0y'}
    secrets: [key]
    command:
      - sh
      - -c
      - >-
        sleep 1; echo "::error::$$OUTPUT"; echo "$$DB_PASSWORD" hunter%201%2F%22x ${CACHE_URL};
        echo $$FROM_FILE $$BASIC PGPASSWORD=postgres user=postgres; exit 3
configs:
  nginx:
    content: 'events {} http { server { return 500 "${API_TOKEN} ${OUTPUT}"; } }'
secrets:
  key: {file: key.txt}
"#;

const SCENARIO: &str = "scenario: x
system: {compose: compose.yaml}
clients: [{name: load, get: 'http://localhost:8080/${API_TOKEN}/', rate: 2/s}]
phases: [{phase: run, for: 3s, expect: {success: 100%}}]
";

/// The Base64 of `hunter-2` in `BASIC`, and the text that must be masked or escaped everywhere.
const FORBIDDEN: [&str; 11] = [
    "hunter",
    "h1bnRlci0y",
    "PGPASSWORD=postgres",
    "\u{1b}",
    "\\u001b",
    "\u{1}",
    "\u{7}",
    "\u{9b}",
    "\u{202e}",
    "##[",
    "\n::error",
];

fn project(name: &str) -> std::path::PathBuf {
    let files = [
        (".env", DOTENV),
        ("compose.yaml", COMPOSE),
        ("x.yaml", SCENARIO),
        ("key.txt", "hunter-4"),
    ];
    directory_with(name, &files)
}

#[track_caller]
fn assert_safe(source: &str, text: &str) {
    let lines = Vec::from_iter(text.lines().map(str::trim_start)).join("\n");
    for forbidden in FORBIDDEN {
        let found =
            lines.find(forbidden).map(|at| lines[at..].chars().take(200).collect::<String>());
        assert_eq!(found, None, "{source} contains {forbidden:?}");
    }
}

/// Runs a command, checks its status and its output, and returns the output.
#[track_caller]
fn run(project: &Path, line: &str, status: i32) -> String {
    let output = expect_status(project, line, status);
    let text = out(&output) + &err(&output);
    assert_safe(line, &text);
    text
}

#[test]
fn no_format_contains_secrets_or_unescaped_program_output() {
    let project = project("secrets");
    let reports = "--record run.json --html run.html --junit run.xml --markdown run.md \
        --perfetto perfetto.json --trace run.trace";
    let text = run(&project, &format!("run x.yaml --verbose --logs {reports}"), 1);
    let parts = [
        "${DB_PASSWORD} ${DB_PASSWORD} redis://app:***@cache",
        "${key} Basic *** PGPASSWORD=${POSTGRES_PASSWORD} user=postgres",
        "<img src=x>",
    ];
    assert_contains(&text, &parts);
    let record: Value = serde_json::from_str(&read(&project, "run.json")).unwrap();
    assert_eq!(record["exchanges"]["0"]["url"], "http://localhost:8080/${API_TOKEN}/");
    assert!(run(&project, "why x.yaml --svg why.svg", 0).contains("GET /${API_TOKEN}/"));
    run(&project, "run x.yaml --format json --check-determinism", 1);
    run(
        &project,
        "sweep x.yaml --seeds 1 --output sweep.json --html sweep.html --junit sweep.xml",
        1,
    );
    run(&project, "shrink x.yaml --max-runs 1 --output shrunk.yaml", 1);
    run(&project, "init --expand compose.yaml", 2);
    run(&project, "init compose.yaml --output -", 0);
    run(&project, "validate x.yaml compose.yaml", 0);
    let files = "run.json run.html run.xml run.md perfetto.json run.trace why.svg sweep.json \
        sweep.html sweep.xml shrunk.yaml";
    for file in files.split(' ') {
        let text = read(&project, file);
        // Skip the page's own scripts.
        let text = text.split("<script>").next().unwrap();
        assert_safe(file, text);
        // Markdown shows code blocks literally.
        let markup = Vec::from_iter(text.split("```").step_by(2)).concat();
        if [".html", ".xml", ".svg", ".md"].iter().any(|end| file.ends_with(end)) {
            assert!(!markup.contains("<img src=x>"), "{file}");
        }
    }
}

#[test]
fn errors_do_not_contain_secrets() {
    let project = project("secrets-in-errors");
    let compose = "services: {web: {image: nginx, x-squall: {use: emulator}, ports: ['${API_TOKEN}${OUTPUT}']}}";
    write(&project, "compose.yaml", compose);
    for line in
        ["run x.yaml", "run compose.yaml", "validate compose.yaml", "run x.yaml --test web:ls"]
    {
        assert!(run(&project, line, 254).contains("${API_TOKEN}"), "{line}");
    }
}

#[test]
fn masking_changes_neither_the_verdict_nor_the_trace_hash() {
    let project = directory("secrets-and-verdict");
    let compose =
        "services: {job: {image: busybox, x-squall: {use: emulator}, command: [echo, hunter-2]}}";
    let scenario = "scenario: x\nsystem: {compose: compose.yaml}\nphases: [{phase: run, for: 1s}]
properties: [{sometimes: printed, log: 'hunte.-2'}]";
    write(&project, "compose.yaml", compose);
    write(&project, "x.yaml", scenario);
    let [plain, masked] = ["GREETING", "API_TOKEN"].map(|name| {
        write(&project, ".env", &format!("{name}=hunter-2"));
        let output = squall(&project, &["run", "x.yaml", "--format", "json"]);
        let summary = out_json(&output);
        (summary["verdict"].clone(), summary["trace_hash"].clone(), out(&output).contains("hunter"))
    });
    assert_eq!(masked, ("passed".into(), plain.1, false));
    assert!(plain.0 == "passed" && plain.2);
}

#[test]
fn secrets_of_mounted_files_and_steps_are_masked_and_shrunk_scenario_is_valid() {
    let compose = "services: {job: {image: busybox, x-squall: {use: emulator}, volumes: ['./conf:/conf'], \
        command: [sh, -c, 'echo hunter-1 hunter-2; sleep 100']}}";
    let scenario = "scenario: x\nsystem: {compose: compose.yaml}
phases: [{phase: run, for: 1s, steps: [{exec: {target: job, command: 'echo redis-cli -a hunter-3; exit 1'}}]}]";
    let project =
        directory_with("secrets-by-source", &[("compose.yaml", compose), ("x.yaml", scenario)]);
    write(&project, "conf/app.json", r#"{"api_key": "hunter-1"}"#);
    write(&project, "conf/redis.conf", "requirepass hunter-2\n");
    let reports = "--record run.json --html run.html --junit run.xml";
    let text = run(&project, &format!("run x.yaml --verbose --logs {reports}"), 1);
    assert!(text.contains("${api_key} ${requirepass}") && text.contains("-a ***"), "{text}");
    for file in ["run.json", "run.html", "run.xml"] {
        assert!(!read(&project, file).contains("hunter"), "{file}");
    }
    // `expected.failures` has the masked name of the check.
    run(&project, "shrink x.yaml --max-runs 1 --output shrunk.yaml", 1);
    run(&project, "validate shrunk.yaml", 0);
}

#[test]
fn masked_name_of_different_commands_cannot_be_listed_as_a_failure() {
    let compose =
        "services: {job: {image: busybox, x-squall: {use: emulator}, command: [sleep, '100']}}";
    let project = directory_with("secrets-in-check-names", &[("compose.yaml", compose)]);
    for list in [
        "expected: {verdict: failed, failures: ['echo *** exits with 0']}",
        "allow_failure: {rate: 1%, checks: 'echo *** exits with 0', reason: Known.}",
    ] {
        for (second, status) in [("5f0c1d7e9a3b8c2d", 0), ("7a1b2c3d4e5f6a7b", 254)] {
            let scenario = format!(
                "scenario: x\nsystem: {{compose: compose.yaml}}\n{list}
phases:
  - {{phase: a, for: 1s, steps: [{{exec: {{target: job, command: echo 5f0c1d7e9a3b8c2d}}}}]}}
  - {{phase: b, for: 1s, steps: [{{exec: {{target: job, command: echo {second}}}}}]}}"
            );
            write(&project, "x.yaml", &scenario);
            let text = run(&project, "validate x.yaml", status);
            assert_eq!(text.contains("matches 2 commands"), status != 0, "{text}");
        }
    }
}

/// Loses its items when it is killed, requires every credential of `REQUEST`, and logs them.
const API: &str = r#"
import json, socketserver

items = []

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        method, path, _ = self.rfile.readline().decode().split()
        lines = iter(lambda: self.rfile.readline().decode().strip(), "")
        headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines)}
        data = self.rfile.read(int(headers.get("content-length", 0)))
        status = 200 if path.startswith("/items") else 404
        if method == "POST":
            sent = [headers.get("x-api-key"), headers.get("cookie"), path]
            print(sent, flush=True)
            status = 201 if sent == ["hunter-1", "sid=hunter-2", "/items?token=hunter-3"] else 401
            items.extend([json.loads(data)] * (status == 201))
        text = json.dumps(items)
        head = f"HTTP/1.0 {status} X\r\nContent-Type: application/json\r\nContent-Length: {len(text)}"
        self.wfile.write(f"{head}\r\n\r\n{text}".encode())

socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("0.0.0.0", 8000), Handler).serve_forever()
"#;

const REQUEST: &str = r#"curl -H 'X-Api-Key: hunter-1' -b sid=hunter-2 --json '{"name":"tea"}' 'localhost:8000/items?token=hunter-3'"#;

#[test]
#[needs(GUESTS, PYTHON)]
fn credentials_of_a_request_are_variables_in_a_scenario_and_in_a_finding() {
    let compose = "services:
  api:
    image: example/api
    x-squall: {use: installed}
    command: [python3, -S, /app/api.py]
    environment: {CLIENT_ACCESS: hunter-1}
    volumes: ['./app:/app']
    ports: ['8000:8000']";
    let files = [("compose.yaml", compose), ("app/api.py", API), ("example.curl", REQUEST)];
    let project = directory_with("secrets-of-a-request", &files);
    let help = "--allow-env SID_COOKIE --allow-env TOKEN`";
    let text = run(&project, "init --expand --output - --request example.curl", 0);
    assert_contains(&text, &["${CLIENT_ACCESS}", "sid=${SID_COOKIE}", "token=${TOKEN}", help]);

    let line = "run . --request example.curl";
    let finding = "squall/findings/kill-api.yaml";
    assert_contains(&run(&project, line, 1), &["new: ", finding, help]);
    assert_safe(finding, &read(&project, finding));
    assert_contains(&run(&project, &format!("run {finding}"), 254), &["`TOKEN` is not set"]);

    write(&project, finding, &(read(&project, finding) + "accepted: it is a cache\n"));
    assert_contains(
        &run(&project, &format!("{line} --experiment 'kill api' --record run.json"), 0),
        &["it is a cache"],
    );
    assert_safe("the record", &read(&project, "run.json"));
    write(&project, ".env", "SID_COOKIE=hunter-2\nTOKEN=hunter-3");
    run(&project, &format!("run {finding}"), 1);
}

/// Returns a project in which two experiments follow `steps`, and the first one fails.
fn failing_site(name: &str, steps: &str) -> std::path::PathBuf {
    let scenario = format!(
        "scenario: s
system: {{compose: docker-compose.yml}}
clients: [{{name: load, get: 'http://localhost:8080/', rate: 2/s}}]
phases:
  - {{phase: start, for: 1s, steps: [{steps}]}}
  - {{experiment: kill, for: 3s, steps: [{{kill: web, for: 2s}}], expect: {{success: 100%}}}}
  - {{experiment: calm, for: 1s}}"
    );
    nginx_directory(name, &[("s.yaml", &scenario)])
}

#[test]
fn password_in_an_option_is_in_no_report_or_file() {
    let project = failing_site("secrets-of-setup", "");
    write(&project, ".env", "PEPPER=hunter-of-the-project");
    let setup = "--setup 'web: echo --password hunter-1' --setup 'web: echo hunter-of-the-project'";
    let reports = "--record run.json --html run.html --markdown run.md --junit run.xml";
    let finding = "squall/findings/s-kill.yaml";
    let text = run(&project, &format!("run s.yaml {setup} {reports}"), 1);
    assert_contains(&text, &["new: ", "--allow-env SETUP_PASSWORD`"]);
    assert_contains(&run(&project, &format!("run s.yaml {setup}"), 1), &["ongoing: "]);
    run(&project, &format!("sweep s.yaml {setup} --seeds 1 --output sweep.json"), 1);
    run(&project, &format!("shrink s.yaml {setup} --max-runs 1 --output shrunk.yaml"), 1);
    run(&project, &format!("init s.yaml {setup} --seed 1 --output seed.yaml"), 0);
    let files = "run.json run.html run.md run.xml sweep.json shrunk.yaml seed.yaml";
    for file in files.split(' ').chain([finding]) {
        assert!(!read(&project, file).contains("hunter"), "{file}");
    }
    assert_contains(&read(&project, finding), &["${SETUP_PASSWORD}", "${PEPPER}"]);

    let mut replay = command(&project, &["run", finding, "--allow-env", "SETUP_PASSWORD"]);
    assert_eq!(replay.env("SETUP_PASSWORD", "hunter-1").output().unwrap().status.code(), Some(1));
    run(&project, &format!("run s.yaml {setup} --experiment kill --record one.json"), 1);
    assert_contains(&run(&project, "run one.json", 254), &["pass the original `--setup` again"]);
    run(&project, &format!("run one.json {setup}"), 1);
    run(&project, "run s.yaml --test 'echo --password hunter-1'", 254);
}

#[test]
fn finding_omits_the_password_of_a_step_and_reads_it_from_its_source() {
    let step = "{exec: {target: web, command: 'echo --token hunter-1 && true'}}";
    let project = failing_site("secrets-of-a-step", step);
    let finding = "squall/findings/s-kill.yaml";
    assert!(!run(&project, "run s.yaml", 1).contains("omits credentials"));
    assert_safe(finding, &read(&project, finding));
    run(&project, &format!("run {finding}"), 1);
}
