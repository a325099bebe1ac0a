//! Tests HAProxy's stats page from a simulated client.

use squall_record::{HttpResult, RunRecord};

use crate::common::{directory, err, squall, write};

/// The configuration of the published failover demo: servers resolved through DNS, and stats on a
/// separate port.
const HAPROXY: &str = "global
    log stdout format raw local0
resolvers k8s
    parse-resolv-conf
    hold valid 5s
defaults
    mode tcp
    timeout connect 5s
    timeout client 30s
    timeout server 30s
listen pg_front
    bind *:5432
    option tcp-check
    server-template pg 5 postgres-replicas:5432 check resolvers k8s init-addr none
listen stats
    bind *:8404
    mode http
    stats enable
    stats uri /stats
";

const SCENARIO: &str = "scenario: stats
system: {compose: docker-compose.yml}
clients:
  - {name: csv, get: 'http://haproxy:8404/stats;csv', rate: 2/s, timeout: 1s}
  - {name: page, get: 'http://localhost:8404/stats', rate: 2/s, timeout: 1s}
  - {name: elsewhere, get: 'http://haproxy:8404/', rate: 2/s, timeout: 1s}
phases:
  - {phase: p, for: 5s}
";

#[test]
fn haproxy_serves_stats_in_simulation() {
    let directory = directory("stats");
    write(&directory, "haproxy.cfg", HAPROXY);
    write(&directory, "scenario.yaml", SCENARIO);
    write(
        &directory,
        "docker-compose.yml",
        "services:\n  haproxy:\n    image: haproxy:2.9\n    x-squall: {use: emulator}\n    container_name: haproxy\n    ports: ['8404:8404']\n    volumes: ['./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro']\n",
    );
    let run = squall(&directory, &["run", "scenario.yaml", "--record", "run.json"]);
    assert!(matches!(run.status.code(), Some(0..=2)), "{}", err(&run));
    let record = std::fs::read(directory.join("run.json")).unwrap();
    let record: RunRecord = serde_json::from_slice(&record).unwrap();
    for (client, status) in [("csv", 200), ("page", 200), ("elsewhere", 503)] {
        let requests = record.requests.iter().filter(|request| request.client.as_str() == client);
        let outcomes: Vec<_> = requests.map(|request| request.outcome).collect();
        assert_eq!(outcomes, [HttpResult::Status(status); 10], "{client}");
    }
}
