//! End-to-end tests of `squall why`.

use crate::common::{NGINX, directory, err, out, squall};

const SCENARIO: &str = "
scenario: dies
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 1s}]
phases: [{phase: killed, for: 2s, steps: [{at: 0s, kill: web}], expect: {success: 100%}}]
";

const COMPOSE: &str = "
services:
  web:
    image: nginx:1.27
    container_name: web
    ports: ['8080:80']
    volumes: ['./nginx.conf:/etc/nginx/nginx.conf']
";

#[test]
fn failed_run_prints_a_command_that_explains_the_failed_request() {
    let directory = directory("why");
    let files = [("f.yaml", SCENARIO), ("docker-compose.yml", COMPOSE), ("nginx.conf", NGINX)];
    for (name, text) in files {
        std::fs::write(directory.join(name), text).unwrap();
    }
    let run = squall(&directory, &["run", "f.yaml"]);
    assert_eq!(run.status.code(), Some(1), "{}", err(&run));
    let text = out(&run);
    let command = text.lines().find_map(|line| line.trim().strip_prefix("why: squall "));
    let command: Vec<&str> = command.unwrap_or_else(|| panic!("{text}")).split(' ').collect();
    let why = squall(&directory, &command);
    assert_eq!(why.status.code(), Some(0), "{}", err(&why));
    let number = command.last().unwrap();
    let text = out(&why);
    assert!(text.starts_with(&format!("Request {number} failed")), "{text}");
    assert!(text.contains("load called web, which was killed at "), "{text}");

    // Once the port is no longer published, a request fails without sending a packet.
    let text = out(&squall(&directory, &["why", "f.yaml", "--request", "15"]));
    assert!(text.contains("; the latest fault was web: killed at "), "{text}");

    // Without `--request`, the same request is selected.
    let args = ["why", "f.yaml", "--format", "json", "--svg", "why.svg"];
    let json: serde_json::Value = serde_json::from_str(&out(&squall(&directory, &args))).unwrap();
    assert_eq!(json["request"].to_string(), *number);
    assert_eq!(json["faults"][0]["what"], "killed");
    let svg = std::fs::read_to_string(directory.join("why.svg")).unwrap();
    assert!(svg.starts_with("<svg") && svg.contains("killed"), "{svg}");

    let none = squall(&directory, &["why", "f.yaml", "--request", "812"]);
    assert_eq!(none.status.code(), Some(2));
    assert_eq!(out(&none), "");
    assert!(err(&none).contains("there is no request 812: 20 were sent"), "{}", err(&none));
}
