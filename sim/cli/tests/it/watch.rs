//! Tests `squall watch` on a recorded run.

use std::path::PathBuf;

use crate::common::{NGINX, directory, err, out, squall};

/// Creates a scenario in which a server is paused, killed and restarted.
fn web(name: &str) -> PathBuf {
    let directory = directory(name);
    let write = |name: &str, text: &str| std::fs::write(directory.join(name), text).unwrap();
    write("nginx.conf", NGINX);
    write(
        "docker-compose.yml",
        "services:\n  web:\n    image: nginx:1.27\n    container_name: web\n    ports: ['8080:80']\n    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']\n",
    );
    write(
        "scenario.yaml",
        "scenario: web
system: {compose: docker-compose.yml}
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 1s}
phases:
  - {phase: calm, for: 10s}
  - {phase: paused, for: 10s, steps: [{pause: web}]}
  - {phase: lost, for: 10s, steps: [{unpause: web}, {latency: {delay: 20ms, target: web}}]}
  - {phase: dead, for: 10s, steps: [{kill: web}, {heal: all}]}
  - {phase: back, for: 10s, steps: [{start: web}]}
",
    );
    directory
}

#[test]
fn watch_replays_saved_record() {
    let directory = web("watch-record");
    let run = squall(&directory, &["run", "scenario.yaml", "--record", "run.json"]);
    assert!(matches!(run.status.code(), Some(0..=2)), "{}", err(&run));

    let absent = squall(&directory, &["watch", "--record", "absent.json"]);
    assert_eq!(absent.status.code(), Some(254));
    assert!(err(&absent).contains("absent.json: cannot read the record: No such file"));

    let watch = squall(&directory, &["watch", "--record", "run.json"]);
    assert_eq!(watch.status.code(), run.status.code());
    let text = out(&watch);
    assert!(!text.contains('\u{1b}'), "no colours in a pipe");
    let frames: Vec<&str> = text.trim_end().split("\n\n").collect();
    assert_eq!(frames.len(), 6, "{text}");
    let has = |frame: usize, wanted: &[&str]| {
        for wanted in wanted {
            assert!(frames[frame].contains(wanted), "{wanted}:\n{}", frames[frame]);
        }
    };
    let none = "│none ";
    has(0, &["web, seed 1", "phase 1 of 5: calm", none, "running  "]);
    has(1, &["phase 2 of 5: paused", "│web: paused  for", "paused  "]);
    has(2, &["10 in flight", "│network: latency 20ms"]);
    has(3, &["phase 4 of 5: dead", "│web: killed  for", "ending  "]);
    has(4, &["phase 5 of 5: back", "│web: killed  for", "exited (137)"]);
    has(5, &["phase 5 of 5: back", none, "running  ", "verdict: "]);
    let latency = "latency 20ms + 0ns: all hosts and web  for";
    for (frame, over) in [(2, "web: paused  for"), (3, latency)] {
        assert!(!frames[frame].contains(over), "{}", frames[frame]);
    }
}

#[test]
fn watch_output_is_deterministic() {
    let directory = web("watch-scenario");
    let first = squall(&directory, &["watch", "scenario.yaml", "--seed", "3"]);
    assert!(matches!(first.status.code(), Some(0..=2)), "{}", err(&first));
    assert!(out(&first).contains("web, seed 3"));
    let second = squall(&directory, &["watch", "scenario.yaml", "--seed", "3"]);
    assert_eq!(out(&first), out(&second));
    let bad = squall(&directory, &["watch", "scenario.yaml", "--speed", "0"]);
    assert_eq!(bad.status.code(), Some(254));
    assert!(err(&bad).contains("a number from 0.25 to 100"), "{}", err(&bad));
}
