//! Tests of `--setup` and `system.setup`.

use std::path::PathBuf;

use crate::common::{
    add_http_program, assert_contains, combined, directory_with, expect_error, expect_status, read,
    run_unwrapped,
};

/// Returns a project whose service has a database after 2 s, and serves only after a migration.
fn project(name: &str) -> PathBuf {
    let compose = "services:
  api:
    image: example/api
    command: sh -c 'sleep 2; mkdir /tmp/db; until [ -e /tmp/db/table ]; do sleep 1; done; cd /tmp/db; exec http serve'
    ports: ['8080:80']
    volumes: [./http:/usr/local/bin/http]";
    let scenario = "scenario: x
system:
  compose: compose.yaml
  use: {api: installed}
  startup_timeout: 10s
  setup: [{service: api, command: echo one >> /tmp/db/log}, {service: api, command: echo two >> /tmp/db/log}]
workload: {service: api, command: 'test \"$(xargs < /tmp/db/log)\" = \"one two\"'}";
    let project = directory_with(name, &[("compose.yaml", compose), ("x.yaml", scenario)]);
    add_http_program(&project);
    project
}

#[test]
#[needs(GUESTS)]
fn commands_are_retried_in_order_until_they_succeed_once() {
    run_unwrapped(&project("setup-order"), "run x.yaml", 0);
}

#[test]
#[needs(GUESTS)]
fn failed_command_makes_the_run_inconclusive_and_shows_its_output() {
    let project = project("setup-failure");
    let text = run_unwrapped(&project, "run x.yaml --setup 'api: cat /missing'", 2);
    assert_contains(&text, &["setup-completes", "exited with status 1; cat: /missing"]);
    let text = run_unwrapped(&project, "run x.yaml --setup 'api: sleep 99'", 2);
    assert_contains(&text, &["still running after 10s"]);
    expect_error(&project, "run x.yaml --setup 'app: true'", &["`app`"]);
    expect_error(&project, "run x.yaml --setup migrate", &["`--setup`"]);
}

#[test]
#[needs(GUESTS)]
fn commands_precede_discovery_and_are_part_of_the_default_scenario() {
    let project = project("setup-discovery");
    let output =
        expect_status(&project, "run compose.yaml --use api=installed --setup 'api: false'", 2);
    assert_contains(&combined(&output), &["the setup failed: `false` in api"]);
    expect_status(
        &project,
        "init --use api=installed --setup 'api: touch /tmp/db/table /tmp/db/health'",
        0,
    );
    assert_contains(&read(&project, "scenario.yaml"), &["setup:", "/tmp/db/table"]);
}
