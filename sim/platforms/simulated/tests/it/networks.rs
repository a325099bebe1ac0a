//! Tests reachability between Compose services, and the files that are mounted on their disks.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use squall_host::net::LOCALHOST_V6;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};

use crate::common::{simulate, valid_plan};

/// A program that listens on `LISTEN`, logs the contents of `FILE`, and logs whether each address
/// in `TARGETS` is reachable.
fn load(spec: &ProcessSpec) -> Result<Program, Diagnostics> {
    let env = spec.env.clone();
    Ok(Program::new(ProgramInfo::default(), move |host, shutdown| run(env.clone(), host, shutdown)))
}

async fn run(env: BTreeMap<String, String>, host: Host, shutdown: Shutdown) -> std::io::Result<()> {
    let port = env.get("LISTEN").map(|port| port.parse().unwrap());
    let ip = if env.contains_key("IPV6_LOOPBACK") { LOCALHOST_V6 } else { Ipv4Addr::UNSPECIFIED };
    let listener = port.map(|port: u16| host.net.listen((ip, port).into()));
    let _listener = listener.transpose()?;
    if let Some(file) = env.get("FILE") {
        let content = host.disk.read(file).await?;
        host.out.line(&format!("{file}: {}", String::from_utf8_lossy(&content).trim()));
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    for target in env.get("TARGETS").into_iter().flat_map(|all| all.split(' ')) {
        let (name, port) = target.split_once(':').unwrap();
        let connect = host.net.connect_name(name, port.parse().unwrap());
        let output = match tokio::time::timeout(Duration::from_secs(2), connect).await {
            Ok(Ok(_)) => "reached",
            Ok(Err(error)) if error.to_string().contains("not known") => "unknown",
            Ok(Err(_)) => "refused",
            Err(_) => "silent",
        };
        host.out.line(&format!("{target} {output}"));
    }
    shutdown.requested().await;
    Ok(())
}

/// Runs a Compose file for a few seconds and returns each host's log lines.
fn output(test: &str, compose: &str) -> BTreeMap<String, Vec<String>> {
    let scenario = "scenario: test\nsystem: {compose: compose.yml, use: {x: x}}\n\
        clients: [{name: load, get: 'http://localhost:7000/', think_time: 5s}]\nphases: [{phase: all, for: 9s}]\n";
    let files = [("note.txt", "from the host\n"), ("compose.yml", compose)];
    let record = simulate(&valid_plan(test, scenario, &files, &[("x", load)]), 1);
    let mut output: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for line in record.log.lines {
        output.entry(line.host.to_string()).or_default().push(line.text);
    }
    output
}

#[test]
fn listener_on_the_ipv6_loopback_address_is_reachable_only_as_localhost() {
    let output = output(
        "ipv6-loopback",
        "
services:
  api:
    image: x
    hostname: api
    ports: ['7000:80']
    environment: {LISTEN: 80, IPV6_LOOPBACK: 1, TARGETS: 'localhost:80 api:80'}
  outside: {image: x, hostname: outside, network_mode: host, environment: {TARGETS: 'localhost:7000'}}
",
    );
    assert_eq!(output["api"], ["localhost:80 reached", "api:80 refused"]);
    assert_eq!(output["outside"], ["localhost:7000 refused"]);
}

#[test]
fn host_network_services_share_localhost() {
    let output = output(
        "localhost",
        "
services:
  db: {image: x, network_mode: host, environment: {LISTEN: 5432}}
  api:
    {image: x, hostname: api, network_mode: host, environment: {TARGETS: 'localhost:5432 localhost:7000 localhost:9 inner:80'}}
  inner: {image: x, environment: {LISTEN: 80}, ports: ['7000:80']}
  guest:
    image: x
    hostname: guest
    extra_hosts: ['outside:host-gateway']
    environment: {TARGETS: 'outside:5432 outside:7000'}
",
    );
    let expected = [
        "localhost:5432 reached",
        "localhost:7000 reached",
        "localhost:9 refused",
        "inner:80 unknown",
    ];
    assert_eq!(output["api"], expected);
    assert_eq!(output["guest"], ["outside:5432 reached", "outside:7000 reached"]);
}

#[test]
fn services_without_a_common_network_do_not_reach_each_other() {
    let output = output(
        "apart",
        "
services:
  db: {image: x, networks: [back], environment: {LISTEN: 80}, ports: ['7000:80']}
  api: {image: x, hostname: api, networks: [front, back], environment: {TARGETS: 'db:80'}}
  web: {image: x, hostname: web, networks: [front], environment: {TARGETS: 'db:80 10.1.0.2:80 api:80'}}
networks:
  back: {ipam: {config: [{subnet: 10.1.0.0/24}]}}
  front: {}
",
    );
    assert_eq!(output["api"], ["db:80 reached"]);
    assert_eq!(output["web"], ["db:80 unknown", "10.1.0.2:80 silent", "api:80 refused"]);
}

#[test]
fn mounted_files_are_readable_from_simulated_disk() {
    let output = output(
        "mounted",
        "services: {a: {image: x, hostname: a, ports: ['7000:80'], volumes: ['./note.txt:/etc/note'], environment: {FILE: /etc/note}}}",
    );
    assert_eq!(output["a"], ["/etc/note: from the host"]);
}
