//! End-to-end simulated runs, with a small test program in the containers.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use squall_record::{Failure, HttpResult, Outcome, RunRecord, Verdict};
use squall_runner::{RunError, RunOptions};
use squall_scenario::{ProgramRegistry, ScenarioPlan};

use crate::common::{exec, load, open_plan, registry, simulate, simulate_with, test_directory};

const COMPOSE: &str = "
services:
  one:
    image: test/web
    environment: {NAME: first}
    labels: {tier: web}
    ports: ['8080:80']
  two:
    image: test/web
    environment: {NAME: second}
";

fn plan_with(
    test: &str,
    scenario: &str,
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    let head = "scenario: test\nsystem: {compose: docker-compose.yml, use: {test/web: web}}\n";
    let files = [("docker-compose.yml", COMPOSE)];
    open_plan(&test_directory(test), &format!("{head}{scenario}"), &files, programs)
}

fn plan(test: &str, scenario: &str) -> Result<ScenarioPlan, Diagnostics> {
    plan_with(test, scenario, &registry(&[("web", load)]))
}

fn run_scenario(test: &str, seed: u64, scenario: &str) -> RunRecord {
    simulate(&plan(test, scenario).unwrap(), seed)
}

const GENERATED: &str = "
clients:
  - name: load
    post: 'http://localhost:8080/?k=${k}'
    body: '{\"from\":${a},\"to\":${b}}'
    think_time: 10ms
    users: 3
    keep_body: true
    generate: {a: 1..1000, b: 1..1000, k: [x, y]}
    distinct: [a, b]
phases:
  - {phase: one, for: 250ms}
  - {phase: two, requests: 60}
";

#[test]
fn generated_request_values_are_determined_by_the_seed() {
    let requests = |seed| {
        let record = run_scenario("generate", seed, GENERATED);
        let sent = record.requests.into_iter().map(|request| {
            assert!(request.is_ok() || request.outcome == HttpResult::Status(405), "{request:?}");
            (request.sent_us, request.request.unwrap().as_str().to_owned())
        });
        sent.collect::<Vec<_>>()
    };
    let first = requests(7);
    assert!(first.len() > 100, "{}", first.len());
    assert_eq!(requests(7), first);
    let bodies = |all: &[(u64, String)]| -> std::collections::BTreeSet<String> {
        all.iter().map(|(_, body)| body.clone()).collect()
    };
    let first = bodies(&first);
    let other = bodies(&requests(8));
    // Each phase generates new values, so duplicates among a million combinations are rare.
    assert!(first.len() > 100, "{}", first.len());
    assert!(first.intersection(&other).count() < 10);
}

const POWER_OFF: &str = "
clients:
  - {name: load, get: 'http://localhost:8080/', think_time: 1s, KEYS}
phases:
  - {phase: gone, for: 60s, steps: [{at: 5500ms, power_off: one}]}
";

/// ARP entries expire at a random time. After expiry, a new connection fails with "host
/// unreachable" before anything is sent, whereas a request on an open connection may have reached
/// the server.
#[test]
fn transport_errors_are_definite_failures_only_for_unsent_requests() {
    let outcomes = |seed, keys: &str| -> Vec<(HttpResult, Outcome)> {
        let record = run_scenario("gone", seed, &POWER_OFF.replace("KEYS", keys));
        let sent = record.requests.iter();
        let failed = sent.filter(|request| !request.is_ok());
        failed.map(|request| (request.outcome, request.classify())).collect()
    };
    let unreachable = (HttpResult::Failure(Failure::Unreachable), Outcome::Failed);
    let gave_up = (HttpResult::Failure(Failure::GaveUp), Outcome::Indeterminate);
    let fresh: Vec<_> = (1..7).map(|seed| outcomes(seed, "timeout: 5m")[0]).collect();
    assert!(fresh.contains(&unreachable), "{fresh:?}");
    assert!(fresh.iter().all(|one| [unreachable, gave_up].contains(one)), "{fresh:?}");
    assert_eq!(outcomes(1, "timeout: 30m, keep_alive: true"), [gave_up]);
}

const KILL: &str = "
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 20/s, timeout: 3s, backend: $.name}
phases:
  - phase: well
    for: 5s
    expect: {success: 100%, only_backends: first, max_latency: < 50ms}
  - phase: killed
    for: 5s
    steps: [{kill: one}]
    expect: {success: 0%}
  - phase: back
    for: 5s
    steps: [{start: one}] # which takes 0.45 to 0.87 s
    expect: {success: 82%..92%}
invariants: [{recovers: {within: 1s}}]
";

#[test]
fn ineffective_faults_and_wrong_ports_are_reported() {
    let record = run_scenario(
        "notes",
        1,
        "
clients:
  - {name: load, get: 'http://localhost:8080/', think_time: 100ms}
  - {name: lost, get: 'http://two:81/', think_time: 500ms}
phases:
  - phase: one
    for: 2s
    steps:
      - {at: 500ms, http: {port: 80, path: /other, delay: 1s, target: one}, for: 1s}
      - {at: 500ms, http: {port: 80, path: /, delay: 1ms, target: one}, for: 1s}
      - {at: 500ms, disk: {slow: 1ms, target: one}}
      - {at: 500ms, dns: {respond: error, target: load}, for: 1s}
      - {at: 500ms, partition: {between: one, and: two}, for: 1s}
      - {at: 500ms, latency: {delay: 1ms, target: one}, for: 1s}
invariants: [every-request-answered]
",
    );
    assert_eq!(
        ineffective_faults(&record),
        [
            "http /other on port 80: 1s later: one received no HTTP request that matches the fault",
            "disk 1ms slower: one made no disk operation that matches the fault",
            "dns fails: load made no DNS lookup that matches the fault",
            "partition: one and two: no packets were sent on these links",
        ]
    );
    assert_eq!(
        record.summary.notes,
        [
            "every request of `GET /` failed before the first fault\nlast request: refused",
            "notes-two-1: nothing listens on port 81, but clients connected to it 277 times; it listens on 80"
        ]
    );
}

#[test]
fn share_of_an_unknown_backend_is_inconclusive() {
    for (share, verdict) in [
        ("first: <= 100%", Verdict::Passed),
        ("frist: 0%", Verdict::Inconclusive),
        ("one: < 10%", Verdict::Inconclusive),
        ("frist: 100%", Verdict::Failed),
    ] {
        let scenario = format!(
            "
clients: [{{name: load, get: 'http://localhost:8080/', rate: 5/s, backend: $.name}}]
phases: [{{phase: all, for: 1s, expect: {{backends: {{{share}}}}}}}]"
        );
        let summary = run_scenario("unknown-backend", 1, &scenario).summary;
        assert_eq!(summary.verdict, verdict, "{share}: {:?}", summary.invariants);
    }
}

fn ineffective_faults(record: &RunRecord) -> Vec<String> {
    let phases = record.summary.phases.iter();
    let all = phases.flat_map(|phase| &phase.ineffective_faults);
    all.map(ToString::to_string).collect()
}

/// A web server with one route whose handler panics, and one that makes its main task panic.
fn panicking(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let program = |host: Host, _: Shutdown| async move {
        let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
        let (end, ended) = tokio::sync::oneshot::channel::<()>();
        let end = Arc::new(std::sync::Mutex::new(Some(end)));
        let last = move || {
            drop(end.lock().unwrap().take());
            async { "the last one" }
        };
        let app = Router::new()
            .route("/", get("well"))
            .route("/handler", get(async || -> &str { panic!("injected bug") }))
            .route("/main", get(last));
        let serving = tokio::spawn(axum::serve(listener, app).into_future());
        ended.await.unwrap();
        serving.await.unwrap()
    };
    Ok(Program::new(ProgramInfo::default(), program))
}

const PANICS: &str = "
clients:
  - {name: well, get: 'http://localhost:8080/', think_time: 100ms}
  - {name: handler, get: 'http://localhost:8080/handler', think_time: 500ms}
  - {name: main, get: 'http://localhost:8080/main', think_time: 1s}
phases:
  - {phase: handler, for: 2s, load: {main: off}}
  - {phase: main, for: 2s, load: {handler: off, main: on}}
";

#[test]
fn panic_in_a_user_program_ends_only_its_task() {
    let mut programs = registry(&[("web", panicking)]);
    let options = RunOptions::default();
    let run = |programs: &ProgramRegistry| {
        let plan = plan_with("fragile", PANICS, programs).unwrap();
        squall_platform_simulated::run(&plan, exec, &options, Arc::new(()))
    };
    let error = run(&programs).unwrap_err().to_string();
    assert!(error.contains("panicked: injected bug at "), "{error}");

    programs.add("web", squall_platform_simulated::user_program(panicking));
    let record = run(&programs).unwrap();
    let failed = |phase: usize, client: &str| {
        let phase = record.views().nth(phase).unwrap();
        let sent = phase.requests.iter();
        let sent = sent.filter(|one| one.client.as_str() == client);
        let ok: Vec<bool> = sent.map(|one| !one.is_ok()).collect();
        (!ok.is_empty()).then(|| ok.iter().all(|failed| *failed))
    };
    assert_eq!(failed(0, "handler"), Some(true), "its connection is closed");
    assert_eq!(failed(0, "well"), Some(false), "other tasks keep running");
    let has_event =
        |what: &str| record.events.iter().any(|one| one.event.to_string().contains(what));
    assert!(has_event("panicked: injected bug at "), "{:?}", record.events);
    assert!(has_event("exited: its main task panicked"), "{:?}", record.events);
    let notes = &record.summary.notes;
    assert!(notes[0].contains("panicked: injected bug"), "{notes:?}");
}

#[test]
fn killed_server_fails_requests_until_restarted() {
    let record = run_scenario("kill", 1, KILL);
    assert_eq!(record.summary.verdict, Verdict::Passed, "{:#?}", record.summary);
    assert_eq!(record.summary.phases[1].failed, 100);
    assert!(record.summary.events > 1000);
    assert_eq!(record.summary.trace_hash.len(), 16);
    let up = record.events.iter().filter(|h| h.event.to_string().contains("is UP")).count();
    assert_eq!(up, 3, "{:#?}", record.events);
}

#[test]
fn start_of_a_running_container_is_noted() {
    let scenario = "phases: [{phase: p, for: 2s, steps: [kill: one, start: [one, two]]}]";
    let notes = run_scenario("start-running", 1, scenario).summary.notes;
    assert_eq!(notes, ["`start: two` had no effect: two was already running"]);
}

#[test]
fn generated_scenario_without_a_published_port_states_the_cause() {
    let file = test_directory("no-port").join("docker-compose.yml");
    std::fs::write(&file, "services: {one: {image: test/web, x-squall: {use: web}}}").unwrap();
    let plan = ScenarioPlan::open(&file, &registry(&[("web", load)])).unwrap();
    let summary = simulate(&plan, 1).summary;
    assert_eq!(summary.verdict, Verdict::Inconclusive);
    assert!(summary.invariants[0].detail.starts_with("no service publishes a port"));
}

#[test]
fn same_seed_gives_an_identical_record() {
    let strip = |mut record: RunRecord| {
        record.summary.wall_ms = 0;
        record
    };
    let first = strip(run_scenario("again", 7, KILL));
    assert_eq!(first, strip(run_scenario("again", 7, KILL)));
}

#[test]
fn network_faults_affect_client_latency_and_success() {
    let record = run_scenario(
        "network",
        1,
        "
clients:
  - {name: load, get: 'http://one/', rate: 20/s, timeout: 10s, backend: $.name}
phases:
  - phase: partition
    for: 10s
    steps: [{at: 2s, partition: {between: load, and: one}, for: 3s}]
    expect: {success: 100%, max_latency: 2s..5s, longest_outage: 2900ms..5s}
  - phase: latency
    for: 10s
    steps: [{latency: {delay: 100ms, target: one}, for: 9s}]
    expect: {success: 100%, latency: {p50: 390ms..500ms}}
  - phase: loss
    for: 20s
    steps: [{loss: {percent: 30%, to: one}, for: 19s}]
    expect: {success: 100%, max_latency: '>= 1s'}
  - phase: paused
    for: 10s
    steps: [{at: 1s, pause: one, for: 2s}]
    expect: {success: 100%, max_latency: 1900ms..2100ms}
  - phase: power
    for: 45s
    steps: [{at: 1s, power_off: one, for: 15s}]
    expect: {success: 50%..95%}
invariants: [{recovers: {within: 15s}}]
",
    );
    assert_eq!(record.summary.verdict, Verdict::Passed, "{:#?}", record.summary);
}

#[test]
fn container_recovers_from_a_power_loss_during_its_start() {
    for first in ["kill", "stop", "power_off"] {
        for at_ms in (1_050..2_200).step_by(150) {
            let scenario = format!(
                "
clients: [{{name: load, get: 'http://localhost:8080/', rate: 2/s, timeout: 1s}}]
phases:
  - phase: faults
    for: 6s
    steps: [{{{first}: one, for: 1s}}, {{at: {at_ms}ms, power_off: one, for: 1s}}]
  - {{phase: after, for: 2s, expect: {{success: 100%}}}}
exits: {{one: never}}
allow_ineffective_faults: true
"
            );
            let summary = run_scenario("power-during-start", 1, &scenario).summary;
            let result = &summary.phases[1].expectations[0];
            assert_eq!(result.passed, Some(true), "{scenario}{result:?}");
            assert_eq!(summary.verdict, Verdict::Passed, "{scenario}{:#?}", summary.invariants);
        }
    }
}

#[test]
fn dependent_restarts_after_a_power_loss_during_the_restart_of_its_dependency() {
    let compose = "
services:
  one: {image: test/web, environment: {NAME: first}, healthcheck: {test: [CMD, 'true'], interval: 1s}}
  two:
    image: test/web
    environment: {NAME: second}
    depends_on: {one: {condition: service_healthy, restart: true}}
";
    let scenario = "
scenario: test
system: {compose: compose.yml, use: {test/web: web}}
phases: [{phase: all, for: 9s, steps: [{restart: one}, {at: 300ms, power_off: one, for: 2s}]}]
";
    let directory = test_directory("power-dependent");
    let programs = registry(&[("web", load)]);
    let plan = open_plan(&directory, scenario, &[("compose.yml", compose)], &programs).unwrap();
    let summary = simulate(&plan, 1).summary;
    assert_eq!(summary.verdict, Verdict::Passed, "{:#?}", summary.invariants);
}

#[test]
fn run_waits_for_unanswered_requests_to_time_out() {
    let record = run_scenario(
        "slow",
        1,
        "
clients: [{name: load, get: 'http://two/slow', rate: 1/s, timeout: 20s}]
phases: [{phase: all, for: 3s, expect: {status: {timeout: 100%}, requests: 3}}]
invariants: [every-request-answered]
",
    );
    assert_eq!(record.summary.phases[0].expectations[0].passed, Some(true));
    assert_eq!(record.summary.verdict, Verdict::Failed);
    assert!(record.summary.virtual_ms >= 22_000, "{}", record.summary.virtual_ms);
}

#[test]
fn next_phase_waits_for_all_retries() {
    let record = run_scenario(
        "tries",
        1,
        "
clients: [{name: load, get: 'http://two/slow', think_time: 1s, timeout: 2s, retries: 2}]
phases: [{phase: one, for: 1s}, {phase: two, requests: 1, expect: {requests: 3}}]
",
    );
    assert_eq!(record.summary.phases[1].expectations[0].passed, Some(true));
}

#[test]
fn trace_file_has_one_line_per_event_and_write_errors_are_reported() {
    let plan = plan("trace", KILL).unwrap();
    let trace = test_directory("trace").join("scenario.trace");
    let options = RunOptions { seed: 1, trace: Some(trace.clone()), ..RunOptions::default() };
    let record = simulate_with(&plan, &options);
    let lines = std::fs::read_to_string(trace).unwrap().lines().count() as u64;
    assert!(lines >= record.summary.events, "{lines} lines, {} events", record.summary.events);
    let trace = test_directory("trace").join("missing/scenario.trace");
    let options = RunOptions { seed: 1, trace: Some(trace), ..RunOptions::default() };
    let error = squall_platform_simulated::run(&plan, exec, &options, Arc::new(())).unwrap_err();
    assert!(matches!(error, RunError::Trace { .. }), "{error}");
}

#[test]
fn unknown_names_are_rejected_before_the_run() {
    let plan = plan(
        "names",
        "
clients:
  - {name: load, get: 'http://localhost:9999/', rate: 1/s}
  - {name: other, get: 'http://noe/', rate: 1/s}
  - {name: two, get: 'http://one/', rate: 1/s}
phases:
  - phase: p
    for: 10s
    steps:
      - kill: thre
      - {at: 1s, kill: [one, other]}
      - {at: 2s, partition: {between: load, and: tow}}
      - {at: 3s, scale: {names-one-1: 2}}
      - {at: 4s, stop: one-1}
exits: {one-1: never}
",
    );

    let Diagnostics(list) = plan.unwrap_err();
    let shown: Vec<String> = list
        .iter()
        .map(|one| {
            let line = one.origin.as_ref().unwrap().line;
            format!("{line}: {} / {}", one.message, one.help.as_deref().unwrap_or(""))
        })
        .collect();
    assert_eq!(
        shown,
        [
            "5: no service publishes the port 9999 / published: 8080",
            "6: the name `noe` does not resolve / did you mean `one`?",
            "7: the client `two` has the same name as a service / give it another name",
            "12: no service `thre` exists in the system under test / services: one, two",
            "13: no service `other` exists in the system under test / it is a client; services: one, two",
            "14: no service `tow` exists in the system under test / did you mean `two`? services: one, two",
            "15: no service `names-one-1` exists in the system under test / services: one, two",
            "17: no service `one-1` exists in the system under test / services: one, two",
        ]
    );
}

#[test]
fn expectation_without_clients_is_a_warning() {
    let scenario = "phases: [{phase: p, for: 1s, expect: {success: 100%}}]";
    let warnings = plan("no-clients", scenario).unwrap().warnings;
    assert!(warnings[0].message.ends_with("has no `clients`"), "{warnings:?}");
    assert!(plan("no-clients", KILL).unwrap().warnings.is_empty());
}

#[test]
fn scenario_with_too_many_requests_is_rejected() {
    let plan = plan(
        "size",
        "
clients: [{name: load, get: 'http://localhost:8080/', rate: 100000/s}]
phases: [{phase: p, for: 1h}]
",
    );
    let error = plan.unwrap_err().to_string();
    assert!(error.contains("the clients send up to 360000001 requests"), "{error}");
}

#[test]
fn container_stop_and_restart_faults_behave_like_docker() {
    let record = run_scenario(
        "words",
        1,
        "
clients:
  - {name: load, get: 'http://two/', rate: 10/s, timeout: 2s, backend: $.name}
phases:
  - {phase: well, for: 5s, expect: {success: 100%}}
  - {phase: stopped, for: 5s, steps: [{stop: two}], expect: {success: < 5%}}
  - {phase: started, for: 5s, steps: [{start: two}], expect: {success: '>= 80%'}}
  - {phase: restarted, for: 5s, steps: [{restart: two}], expect: {success: '>= 80%'}}
  - {phase: scaled, for: 5s, steps: [{scale: {two: 3}}], expect: {success: 100%}}
  - {phase: one of three, for: 5s, steps: [{at: 1s, kill: two-2}], expect: {success: '> 40%'}}
  - {phase: paused, for: 5s, steps: [{at: 1s, pause: two-1, for: 1s}]}
",
    );
    assert_eq!(record.summary.verdict, Verdict::Passed, "{:#?}", record.summary);
    assert_eq!(record.summary.invariants, []);
}

const PODS: &str = "
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 20/s, timeout: 3s, backend: $.name}
phases:
  - phase: emptied
    for: 5s
    steps:
      - at: 1s
        chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: PodChaos
          metadata: {name: empty}
          spec: {action: pod-failure, duration: 4s, mode: all, selector: {labelSelectors: {app: one}}}
    expect: {status: {200: 20%, refused: 80%}}
  - phase: killed and replaced
    for: 5s
    steps:
      - at: 1s
        chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: PodChaos
          metadata: {name: kill}
          spec: {action: pod-kill, mode: all, selector: {labelSelectors: {com.docker.compose.service: one}}}
    expect: {success: '>= 62%'} # it starts twice
  - phase: container restarted
    for: 5s
    steps:
      - at: 1s
        chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: PodChaos
          metadata: {name: restart}
          spec: {action: container-kill, containerNames: [one], mode: one, selector: {labelSelectors: {tier: web}}}
    expect: {success: '>= 80%'}
";

#[test]
fn chaos_mesh_pod_faults_stop_and_restart_compose_containers() {
    let record = run_scenario("pods", 1, PODS);
    assert_eq!(
        record.summary.verdict,
        Verdict::Passed,
        "{:#?}\n{:#?}",
        record.summary,
        record.events
    );
}

#[test]
fn selector_without_matches_is_an_input_error() {
    let with_spec = |spec: &str| {
        format!(
            "phases:\n  - phase: p\n    for: 5s\n    steps:\n      - chaos:\n          apiVersion: chaos-mesh.org/v1alpha1\n          kind: PodChaos\n          metadata: {{name: n}}\n          spec: {spec}\n"
        )
    };
    for (spec, expected) in [
        (
            "{action: pod-kill, mode: all, selector: {labelSelectors: {app: three}}}",
            "scenario.yaml:11: the selector matches no pods",
        ),
        (
            "{action: pod-kill, mode: all, selector: {namespaces: [production]}}",
            "scenario.yaml:11: the system has no namespace `production`",
        ),
        (
            "{action: container-kill, containerNames: [sidecar], mode: all, selector: {labelSelectors: {app: one}}}",
            "scenario.yaml:11: no pod that the selector matches has a container `sidecar`",
        ),
    ] {
        let error = plan("unmatched", &with_spec(spec)).expect_err(spec).to_string();
        assert!(error.contains(expected), "{error}\nfor {expected}");
    }
    let scenario = "phases: [{phase: p, for: 5s, steps: [{chaos: none.yaml}]}]\n";
    let error = plan("unmatched", scenario).unwrap_err().to_string();
    assert!(error.contains("scenario.yaml:3: cannot read"), "{error}");
}

#[test]
fn cron_schedules_count_from_the_date_on_which_the_simulation_starts() {
    let when: squall_kubernetes::CronSchedule = "0 0 2 1 *".parse().unwrap();
    let day = Duration::from_secs(24 * 3600);
    assert_eq!(when.next(squall_kubernetes::DEFAULT_START_S, Duration::ZERO), Some(day));
    assert_eq!(squall_engine::Config::default().epoch, Duration::from_secs(1_735_689_600));
}
