//! Real programs in a system of Compose: what its file says of a container acts on them.

use squall_testing::{has_package, has_program};

use crate::common::{err, folder, had_real_programs, out, squall};

const COMPOSE: &str = r#"services:
  box:
    image: example/box
    command:
      - sh
      - -c
      - |
        grep MemTotal /proc/meminfo
        echo "user $$(id -u):$$(id -g) in $$(pwd), at home in $$HOME"
        touch /notes/new 2>/dev/null || echo "notes are only read"
        touch /scratch/new; echo "scratch: $$(ls /scratch | wc -l)"; touch /scratch/kept
        trap 'echo asked to quit; exit' QUIT
        while :; do sleep 1; done
    working_dir: /data
    volumes: ['./notes:/notes:ro']
    tmpfs: [/scratch]
    stop_signal: SIGQUIT
    mem_limit: 64m
"#;

const SCENARIO: &str = "scenario: box
system: {compose: docker-compose.yml, real: [box]}
phases:
  - {phase: it runs, for: 2s}
  - {phase: it stops, for: 5s, steps: [{stop: box, for: 2s}]}
";

/// Its first process ignores SIGTERM, as that of any container does that does not ask for it.
const STUBBORN: &str = "services:
  web: {image: nginx, ports: ['8080:80']}
  job: {image: example/job, command: [sh, -c, 'while :; do sleep 1; done']}
";

const STUBBORN_SCENARIO: &str = "scenario: stubborn
system: {compose: docker-compose.yml, real: [job]}
clients: [{name: visitors, get: 'http://localhost:8080/', rate: 5/s}]
phases: [{phase: it runs, for: 5s, steps: [restart: job], expect: {success: 100%}}]
";

const GROUP: &str = r#"services:
  primary:
    image: example/primary
    environment: {POSTGRES_HOST_AUTH_METHOD: trust, PATH: /opt/own/bin}
    volumes: [./hba.sh:/docker-entrypoint-initdb.d/hba.sh]
  replica:
    image: example/replica
    environment: {PRIMARY_HOST: primary}
  client:
    image: example/client
    environment: {PGUSER: postgres}
    command:
      - sh
      - -c
      - |
        until psql -qh primary -c 'create table t as select 42 as n'; do sleep 1; done 2>/dev/null
        until psql -Ath replica -c "select n, pg_is_in_recovery() from t"; do sleep 1; done 2>/dev/null
        sleep 3600
"#;

const GROUP_SCENARIO: &str = "scenario: group
system:
  compose: docker-compose.yml
  programs: {example/primary: postgres, example/replica: postgres}
  real: [postgres, client]
phases: [{phase: it runs, for: 20s}]
";

#[test]
fn an_image_of_a_replica_copies_the_real_postgresql_that_it_names() {
    if !has_package("postgresql", "/usr/lib/postgresql") {
        return;
    }
    let folder = folder("group");
    let hba = r#"echo 'host replication all all trust' >> "$PGDATA/pg_hba.conf""#;
    std::fs::write(folder.join("hba.sh"), hba).unwrap();
    std::fs::write(folder.join("docker-compose.yml"), GROUP).unwrap();
    std::fs::write(folder.join("scenario.yaml"), GROUP_SCENARIO).unwrap();
    let once = || {
        let output = squall(&folder, &["run", "scenario.yaml", "--logs"]);
        if !had_real_programs(&output) {
            return None;
        }
        let text = out(&output);
        // After it comes the date.
        let trace = text.lines().find_map(|line| Some(line.split_once("trace ")?.1.to_owned()));
        Some((trace, err(&output)))
    };
    let Some((trace, log)) = once() else {
        return;
    };
    assert!(log.contains("42|t"), "{log}");
    assert!(trace.is_some());
    assert_eq!(Some((trace, log)), once());
}

#[test]
fn a_program_that_is_not_installed_is_named_with_its_package() {
    let folder = folder("missing");
    let compose = "services: {cache: {image: example/cache, command: [no-such-program]}, node: {image: squall/x, command: [squall-node, users-api]}}";
    std::fs::write(folder.join("docker-compose.yml"), compose).unwrap();
    let scenario = "scenario: missing
system: {compose: docker-compose.yml, real: [cache, node]}
phases: [{phase: it runs, for: 1s}]
";
    std::fs::write(folder.join("scenario.yaml"), scenario).unwrap();
    let output = squall(&folder, &["run", "scenario.yaml"]);
    let said = err(&output);
    for (program, what) in [
        ("no-such-program", "install it, or write its path"),
        ("squall-node", "`cargo install --path services/node"),
    ] {
        let message = format!("this machine has no program `{program}`");
        assert!(said.contains(&message) && said.contains(what), "{said}");
    }
}

#[test]
fn the_folder_the_memory_and_the_signal_of_a_container_are_those_of_its_program() {
    let folder = folder("guests");
    std::fs::create_dir_all(folder.join("notes")).unwrap();
    std::fs::write(folder.join("docker-compose.yml"), COMPOSE).unwrap();
    std::fs::write(folder.join("scenario.yaml"), SCENARIO).unwrap();
    let output = squall(&folder, &["run", "scenario.yaml", "--logs"]);
    if !had_real_programs(&output) {
        return;
    }
    let (text, log) = (out(&output), err(&output));
    for (said, times) in [
        ("MemTotal: 65536 kB", 2),
        ("user 0:0 in /data, at home in /root", 2),
        ("notes are only read", 2),
        ("scratch: 1", 2),
        ("asked to quit", 1),
    ] {
        assert_eq!(log.matches(said).count(), times, "`{said}` in\n{log}{text}");
    }
}

#[test]
fn a_step_that_is_done_long_after_the_story_shows_nothing() {
    let folder = folder("stubborn");
    std::fs::write(folder.join("docker-compose.yml"), STUBBORN).unwrap();
    std::fs::write(folder.join("scenario.yaml"), STUBBORN_SCENARIO).unwrap();
    let output = squall(&folder, &["run", "scenario.yaml"]);
    if !had_real_programs(&output) {
        return;
    }
    let text = out(&output);
    assert!(text.contains("restart job: done 5"), "{text}");
    assert!(text.contains("unknown: stubborn"), "{text}");
}

#[test]
fn nginx_passes_tcp_on_as_its_image_does() {
    let module = "/usr/lib/nginx/modules/ngx_stream_module.so";
    if !has_package("libnginx-mod-stream", module) {
        return;
    }
    let folder = folder("stream");
    let files = [
        (
            "docker-compose.yml",
            "services:
  web: {image: nginx, ports: ['8080:8080'], volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']}
  api: {image: example/api, environment: {PORT: 80}}
",
        ),
        ("nginx.conf", "events {}\nstream { server { listen 8080; proxy_pass api:80; } }\n"),
        (
            "scenario.yaml",
            "scenario: stream
system: {compose: docker-compose.yml}
clients: [{name: visitors, get: 'http://localhost:8080/', rate: 5/s}]
phases: [{phase: it runs, for: 2s, expect: {success: 100%}}]
",
        ),
    ];
    for (name, text) in files {
        std::fs::write(folder.join(name), text).unwrap();
    }
    let output = squall(&folder, &["run", "scenario.yaml"]);
    assert!(output.status.success(), "{}{}", out(&output), err(&output));
}

#[test]
fn an_alert_of_the_real_prometheus_reaches_the_phone() {
    let programs = ["prometheus", "prometheus-alertmanager", "prometheus-postgres-exporter"];
    if !programs.into_iter().all(has_program) {
        return;
    }
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let scenario = "scenarios/weather-patroni/alert.yaml";
    let output = squall(root.as_ref(), &["run", scenario, "--variant", "races", "--twice"]);
    if !had_real_programs(&output) {
        return;
    }
    let text = out(&output) + &err(&output);
    for said in ["1 alerts told and taken back in time", "times in prometheus", "twice the same"] {
        assert!(text.contains(said), "no `{said}` in\n{text}");
    }
}

const SCRIPT: &str = "
from http.server import BaseHTTPRequestHandler, HTTPServer
class Answer(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path == '/users' else 404)
        self.end_headers()
        self.wfile.write(b'{\"users\": 3}')
HTTPServer(('', 8000), Answer).serve_forever()
";

#[test]
fn a_script_in_a_plain_image_is_played_itself() {
    if !has_program("python3") {
        return;
    }
    let folder = folder("guests-script");
    let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).unwrap();
    write("app.py", SCRIPT);
    write(
        "docker-compose.yml",
        "services: {web: {image: 'python:3', command: python app.py, working_dir: /app, volumes: ['.:/app'], ports: ['8080:8000']}}",
    );
    let run = squall(&folder, &["run", "docker-compose.yml"]);
    if !had_real_programs(&run) {
        return;
    }
    let said = out(&run);
    assert!(said.contains("web: the real python"), "{said}");
    assert!(said.contains("every answer to load is a 404"), "{said}");
    assert!(said.contains("packages are those of this machine, not those of python:3"), "{said}");

    let asking = |value: &str| {
        format!(
            "scenario: asking
system: {{compose: docker-compose.yml}}
clients: [{{name: reader, get: 'http://localhost:8080/users', every: 1s, value: {value}}}]
phases: [{{phase: all, for: 3s}}]
invariants: [no-failed-request]
"
        )
    };
    for (value, status) in [("$.users", 0), ("$.user", 2)] {
        write("asking.yaml", &asking(value));
        let run = squall(&folder, &["run", "asking.yaml"]);
        assert_eq!(run.status.code(), Some(status), "{value}: {}", out(&run));
    }

    write("app.py", "this is not python");
    let said = out(&squall(&folder, &["run", "docker-compose.yml"]));
    assert!(said.contains("did not run at the end; it said last: NameError"), "{said}");
}
