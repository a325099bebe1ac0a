//! Tests real programs that share a network namespace or volumes, or that use the Docker socket.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{assert_contains, directory_with, run_unwrapped};
use crate::images;

const RUN: &str = "run scenario.yaml --logs --verbose";

fn project(name: &str, compose: &str, scenario: &str) -> PathBuf {
    directory_with(name, &[("compose.yaml", compose), ("scenario.yaml", scenario)])
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn containers_share_a_network_namespace_and_the_volumes_of_an_image() {
    let compose = "x-idle: &idle {image: 'acme/web:1', healthcheck: {disable: true}, init: true}
services:
  vpn:
    <<: *idle
    entrypoint: [sh, -c, 'echo written >/data/page; exec sleep 1000']
    ports: [':8080:8000']
  web:
    <<: *idle
    entrypoint: [httpd, -f, -p, '8000', -h, /data]
    network_mode: service:vpn
    volumes_from: ['vpn:ro']
";
    let scenario = "scenario: shared
system: {compose: compose.yaml, images: [web.tar]}
clients: [{name: visitor, get: 'http://localhost:8080/page', rate: 2/s}]
phases:
  - phase: joined
    for: 1s
    steps: [exec: {target: vpn, command: 'echo localhost has $(wget -qO- localhost:8000/page)'}]
    expect: {success: 100%}
  - {phase: restart, for: 3s, steps: [restart: vpn]}
  - {phase: joined again, for: 1s, expect: {success: 100%}}
  - {phase: kill, for: 1s, steps: [kill: vpn]}
  - {phase: detached, for: 3s, steps: [start: vpn], expect: {success: 0%}}
";
    let project = project("compose-shared", compose, scenario);
    images::save(&project.join("web.tar"));
    let text = run_unwrapped(&project, RUN, 1);
    assert!(text.contains("localhost has written"), "{text}");
    assert!(text.contains("failed: shared: services-recover: "), "{text}");
}

#[test]
#[needs(GUESTS, CURL)]
fn docker_socket_serves_the_simulated_system_and_rejects_writes() {
    let compose = r#"name: shop
services:
  agent:
    image: example/agent
    command: [curl, -sSN, --unix-socket, /run/docker.sock, 'http://docker/v1.41/events']
    volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro']
  plain: {image: example/plain, command: [sleep, infinity]}
  web: {image: nginx, x-squall: {use: emulator}, environment: {DB_PASSWORD: s3cr3t-of-web}}
"#;
    let scenario = r#"scenario: socket
system: {compose: compose.yaml, use: {agent: installed, plain: installed}}
phases:
  - phase: use
    for: 2s
    steps:
      - exec: {target: agent, command: 'test -S /var/run/docker.sock && curl -sS --unix-socket /var/run/docker.sock docker/containers/shop-web-1/json'}
      - exec: {target: agent, command: 'curl -sS --unix-socket /var/run/docker.sock -XPOST docker/containers/shop-web-1/stop'}
      - exec: {target: plain, command: 'curl -s --unix-socket /var/run/docker.sock docker/_ping; echo without a mount: $?'}
      - {at: 1s, kill: web}
"#;
    let project = project("compose-socket", compose, scenario);
    let text = run_unwrapped(&project, &format!("{RUN} --check-determinism"), 2);
    let parts = [
        r#""DB_PASSWORD=${DB_PASSWORD}""#,
        r#""Action":"die""#,
        "without a mount: 7",
        "shop-agent-1: the simulated Docker API is read-only and rejected `POST /containers/shop-web-1/stop`",
    ];
    assert_contains(&text, &parts);
    assert!(!text.contains("s3cr3t"), "{text}");
}

#[test]
#[needs(GUESTS, TRAEFIK)]
#[ignore = "needs traefik"]
fn traefik_routes_by_docker_labels() {
    let project = project("compose-traefik", "", "");
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/real/traefik");
    for name in ["compose.yaml", "scenario.yaml"] {
        fs::copy(fixture.join(name), project.join(name)).unwrap();
    }
    run_unwrapped(&project, &format!("{RUN} --check-determinism"), 0);
}
