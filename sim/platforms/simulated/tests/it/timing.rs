//! Tests of startup times, of the seed's time shifts, and of fault intervals in simulated runs.

use squall_record::{ProcessAction, RunRecord, Startup, Verdict};

use crate::common::{load, simulate, valid_plan};

const COMPOSE: &str = "
services:
  web: {image: test/web, ports: ['8080:80']}
  db: {image: test/web, ports: ['8081:80']}
";

/// Runs a scenario. `system` holds additional keys of that mapping.
fn run(test: &str, seed: u64, system: &str, scenario: &str) -> RunRecord {
    let system = if system.contains("use:") {
        system.to_owned()
    } else {
        format!("use: {{test/web: web}}, {system}")
    };
    let head = format!("scenario: test\nsystem: {{compose: docker-compose.yml, {system}}}\n");
    let files = [("docker-compose.yml", COMPOSE)];
    simulate(&valid_plan(test, &(head + scenario), &files, &[("web", load)]), seed)
}

fn failed(record: &RunRecord) -> usize {
    record.requests.iter().filter(|request| !request.is_ok()).count()
}

#[test]
fn step_time_has_microsecond_resolution() {
    let kill_us = |at: &str| {
        let scenario =
            format!("phases: [{{phase: one, for: 1s, steps: [{{at: {at}, kill: web}}]}}]");
        run("resolution", 1, "", &scenario).fault_intervals()[0].from_us
    };
    assert_eq!(kill_us("500700us") - kill_us("500200us"), 500);
}

#[test]
fn fault_falls_between_requests_by_seed_and_request_counts_stay() {
    let seeds_with_a_request_in_flight = |at: &str| {
        let scenario = format!(
            "
network: {{latency: 2ms}}
clients: [{{name: load, get: 'http://localhost:8080/', rate: 50/s, timeout: 100ms}}]
phases:
  - {{phase: one, for: 100ms}}
  - {{phase: two, for: 100ms, steps: [{{at: {at}, kill: web}}]}}
recovery: false
"
        );
        let hits = (0..30).filter(|seed| {
            let record = run("shift", *seed, "", &scenario);
            assert!(record.summary.phases.iter().all(|phase| phase.requests == 5));
            let kill_us = record.fault_intervals()[0].from_us;
            record.requests.iter().any(|one| (one.sent_us..one.ended_us()).contains(&kill_us))
        });
        hits.count()
    };
    for at in ["43ms", "55ms"] {
        let hits = seeds_with_a_request_in_flight(at);
        assert!((4..=22).contains(&hits), "{at}: {hits} of 30");
    }
}

#[test]
fn unpause_heal_and_start_end_their_fault_intervals() {
    let scenario = "
clients: [{name: load, get: 'http://localhost:8080/', rate: 1/s, timeout: 100ms}]
phases:
  - {phase: paused, for: 5s, steps: [{at: 1s, pause: web}]}
  - {phase: slow, for: 5s, steps: [{at: 1s, unpause: web}, {at: 2s, latency: {delay: 20ms, target: web}}]}
  - {phase: killed, for: 5s, steps: [{at: 1s, kill: web}, {at: 2s, heal: all}]}
  - {phase: started, for: 5s, steps: [{at: 1s, start: web}]}
";
    let record = run("interval-ends", 1, "", scenario);
    let phase_at = |at_us: u64| {
        let phase = record.summary.phases.iter().rfind(|phase| phase.from_ms * 1000 <= at_us);
        phase.unwrap().name.as_str()
    };
    let intervals = record.fault_intervals();
    let phases = intervals.iter().map(|one| (phase_at(one.from_us), one.to_us.map(phase_at)));
    assert_eq!(
        Vec::from_iter(phases),
        [("paused", Some("slow")), ("slow", Some("killed")), ("killed", Some("started"))]
    );
}

#[test]
fn startup_setting_delays_every_start_and_is_reported() {
    let scenario = "
clients: [{name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 100ms}]
phases: [{phase: start, for: 4s, load: off}, {phase: deploy, for: 6s, load: on, steps: [{recreate: web}]}]
";
    let record = run("startup", 1, "startup: {web: 3s}", scenario);
    assert!((35..=43).contains(&failed(&record)), "{}", failed(&record));
    assert!(
        record.summary.verbose_notes.concat().contains("assumed startup time: web 3.0 s (set)")
    );
    let [interval] = &record.fault_intervals()[..] else { panic!("{:?}", record.events) };
    assert_eq!(interval.event.event, ProcessAction::Recreate.into());
    assert!((400_000..1_200_000).contains(&(interval.to_us.unwrap() - interval.from_us)));
}

#[test]
#[needs(GUESTS, PYTHON)]
fn startup_setting_replaces_the_estimate_of_a_guest() {
    let startup = |setting: &str| {
        let server = "import socket, time; server = socket.create_server(('', 80)); time.sleep(9)";
        let programs = format!("{{db: web, web: {{run: [/usr/bin/python3, -c, \"{server}\"]}}}}");
        let system = format!("use: {programs}, {setting}");
        let record = run("guest-startup", 1, &system, "phases: [{phase: start, for: 3s}]");
        record.summary.startups["web"]
    };
    let estimated = startup("");
    assert!((5..200).contains(&estimated.assumed_ms), "{estimated:?}");
    let Startup { assumed_ms, listening_ms } = startup("startup: {web: 2s}");
    assert_eq!((assumed_ms, listening_ms.unwrap() / 10), (2_000, 200));
}

#[test]
fn fault_that_takes_effect_in_a_later_phase_is_not_ineffective() {
    let cases = ["{power_off: db, for: 1s}", "{http: {port: 80, path: /, delay: 1ms, target: db}}"];
    for step in cases {
        let scenario = format!(
            "
clients: [{{name: load, get: 'http://localhost:8081/', rate: 5/s}}]
phases:
  - {{phase: idle, for: 3s, load: off, steps: [{step}]}}
  - {{phase: read, for: 1s, load: on, expect: {{success: 100%}}}}
"
        );
        let summary = run("later", 1, "", &scenario).summary;
        assert_eq!(summary.phases[0].ineffective_faults, [], "{step}");
        assert_eq!(summary.verdict, Verdict::Passed, "{step}");
    }
}

#[test]
fn power_loss_is_effective_if_a_command_runs_on_the_host_later() {
    let scenario = "
phases:
  - {phase: idle, for: 3s, steps: [{power_off: db, for: 1s}]}
  - {phase: read, for: 1s, steps: [{exec: {target: db, command: ['true']}}]}
";
    let summary = run("inspected", 1, "", scenario).summary;
    assert!(!summary.faults_had_no_effect && summary.phases[0].ineffective_faults.is_empty());
}
