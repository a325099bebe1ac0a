//! End-to-end tests of `squall inspect`. Those of `--shell` are in `shell`.

use std::fs;

use crate::common::{NGINX, NGINX_COMPOSE, assert_contains, directory_with, run, write};

const LOSSY: &str = "
scenario: lossy
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 5/s, timeout: 1s}]
phases:
  - {phase: cut, for: 2s, steps: [{at: 1s, partition: {between: load, and: web}}], expect: {success: 100%}}
";

#[test]
fn capture_has_payloads_and_lost_packets_and_needs_the_recorded_trace() {
    let files = [("f.yaml", LOSSY), ("docker-compose.yml", NGINX_COMPOSE), ("nginx.conf", NGINX)];
    let directory = directory_with("inspect-pcap", &files);
    run(&directory, "run f.yaml --record run.json", 1);
    let text = run(&directory, "inspect run.json --pcap run.pcapng", 0);
    assert_contains(&text, &["reproduced: failed with trace", "run.pcapng is not masked"]);
    let capture = fs::read(directory.join("run.pcapng")).unwrap();
    let parts = ["GET / HTTP/1.1", "hello", "web\0", "lost: sent by load"];
    assert_contains(&String::from_utf8_lossy(&capture), &parts);

    // A scenario gives the same capture, which may replace the earlier one.
    run(&directory, "inspect f.yaml --pcap run.pcapng", 0);
    assert_eq!(fs::read(directory.join("run.pcapng")).unwrap(), capture);

    write(&directory, "nginx.conf", &NGINX.replace("hello", "changed"));
    assert_contains(&run(&directory, "inspect run.json --pcap new.pcapng", 3), &["not reproduced"]);
    assert!(!directory.join("new.pcapng").exists());
}
