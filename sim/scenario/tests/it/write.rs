//! Serialization round-trip tests, on random scenarios and on scenario files from the repository.

use std::path::Path;

use proptest::prelude::*;
use squall_scenario::Scenario;
use squall_scenario::file::write::write;

use crate::arbitrary::{scenario, without_lines};

fn read(text: &str) -> Scenario {
    let read = Scenario::read("x.yaml".into(), text);
    read.unwrap_or_else(|problems| panic!("{problems}\n{text}"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn random_scenario_is_unchanged_after_writing_and_parsing(scenario in scenario()) {
        let text = write(&scenario, "by hand\n\nsquall run x.yaml");
        prop_assert!(text.starts_with("# by hand\n#\n# squall run x.yaml\n\nscenario:"));
        let again = read(&text);
        prop_assert_eq!(without_lines(again.clone()), without_lines(scenario), "{}", text);
        prop_assert_eq!(write(&again, "by hand\n\nsquall run x.yaml"), text);
    }
}

#[test]
fn example_scenarios_are_unchanged_after_writing_and_parsing() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/postgres-compose");
    let mut seen = 0;
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let Ok(text) = std::fs::read_to_string(&path) else {
            continue;
        };
        if !squall_scenario::file::is_scenario(&text) {
            continue;
        }
        seen += 1;
        let scenario = read(&text);
        let again = read(&write(&scenario, ""));
        assert_eq!(without_lines(again), without_lines(scenario), "{}", path.display());
    }
    assert!(seen > 5);
}

#[test]
fn canonically_formatted_scenario_is_written_back_byte_for_byte() {
    let text = "\
# Found by a sweep.

scenario: kill-follower

description: >-
  One of the two databases is killed under load and comes back. Every request is answered, since the
  proxy finds another one.

seed: 17
expected: {verdict: failed}

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api}
  scale: {backend: 1}
  exclude: [a, b]

network: {latency: 1ms}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 50/s
    backend: $.backend_id

phases:
  - phase: faults
    for: 20s
    load: off
    explore:
      faults:
        - kill
        - loss: 10%..20%
      min_healthy: {backend*: 1}
    steps:
      - kill: a
      - at: 1.5s
        for: 3s
        partition: {between: a, and: [b, c]}
      - at: 2s
        loss: {percent: 25%, to: a}
      - heal: all
    expect:
      success: \"> 99%\"
      databases: {a: 40%..60%, b: < 1%}

invariants:
  - no-failed-request
  - recovers: {within: 5s}
";
    assert_eq!(write(&read(text), "Found by a sweep."), text);
}
