//! End-to-end tests of `squall why`.

use crate::common::{
    NGINX, NGINX_COMPOSE, assert_contains, directory_with, err, expect_status, out, read, squall,
};

const SCENARIO: &str = "
scenario: dies
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 1s}]
phases: [{phase: killed, for: 2s, steps: [{at: 0s, kill: web}], expect: {success: 100%}}]
";

#[test]
fn failed_run_prints_a_command_that_explains_the_failed_request() {
    let files =
        [("f.yaml", SCENARIO), ("docker-compose.yml", NGINX_COMPOSE), ("nginx.conf", NGINX)];
    let directory = directory_with("why", &files);
    let run = expect_status(&directory, "run f.yaml", 1);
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
    let svg = read(&directory, "why.svg");
    assert!(svg.starts_with("<svg") && svg.contains("killed"), "{svg}");

    let none = expect_status(&directory, "why f.yaml --request 812", 2);
    assert_eq!(out(&none), "");
    assert_contains(&err(&none), &["there is no request 812: 20 were sent"]);
}
