//! Tests of the scope of a run: which services the workload reached, and whether it wrote.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use futures::future::BoxFuture;
use squall_host::command::CommandOutput;
use squall_host::net::Net;
use squall_host::{Diagnostics, Host, Mutex, ProcessSpec, Program, ProgramInfo, Shutdown};
use squall_record::{Access, Summary, Verdict};
use squall_runner::RunOptions;
use squall_runner::client::send_once;
use squall_scenario::file::HttpUrl;

use crate::common::{load, simulate, valid_plan};

const COMPOSE: &str = "
services:
  app: {image: test/app, ports: ['8080:80'], depends_on: [db]}
  db: {image: test/web}
";

async fn query(net: Net) {
    let url = HttpUrl::parse("http://db/").unwrap();
    let _ = send_once(&net, &url, &Default::default(), Duration::from_secs(1)).await;
}

/// A server that queries `db` every 100 ms, and for each request of `/query`.
fn load_app(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    Ok(Program::new(ProgramInfo::default(), |host: Host, _: Shutdown| serve(host)))
}

async fn serve(host: Host) -> io::Result<()> {
    let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
    let (heartbeat_net, net) = (host.net.clone(), host.net.clone());
    tokio::spawn(async move {
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        loop {
            ticks.tick().await;
            tokio::spawn(query(heartbeat_net.clone()));
        }
    });
    let slow = || async { tokio::time::sleep(Duration::from_millis(300)).await };
    let app = Router::new()
        .route("/", get(|| async {}).post(|| async {}))
        .route("/slow", get(slow))
        .route("/query", get(move || query(net.clone())));
    axum::serve(listener, app).await
}

/// Runs a client, and another step, through a kill and a partition of `db`.
fn run(test: &str, client: &str, step: &str) -> Summary {
    let scenario = format!(
        "scenario: test
system: {{compose: docker-compose.yml, use: {{test/web: web, test/app: app}}}}
clients: [{{name: load, {client}}}]
phases:
  - phase: faults
    for: 12s
    steps:
      - {{at: 3s, kill: db, for: 2s}}
      - {{at: 7s, partition: {{between: db, and: [app]}}, for: 2s}}
      {step}
invariants: [every-request-answered, reaches: {{all: [app, db]}}]"
    );
    let files = [("docker-compose.yml", COMPOSE)];
    simulate(&valid_plan(test, &scenario, &files, &[("web", load), ("app", load_app)]), 1).summary
}

#[test]
fn heartbeats_do_not_reach_a_service() {
    for (client, access) in [
        ("get: 'http://localhost:8080/', rate: 5/s", "reads only"),
        ("post: 'http://localhost:8080/', rate: 5/s", "with writes"),
        ("post: 'http://localhost:8080/slow', rate: 5/s", "reads only"), // status 405
        ("get: 'http://localhost:8080/slow', users: 3, think_time: 1ms", "reads only"),
    ] {
        let summary = run("scope-heartbeats", client, "");
        let suffix = format!(" [{access}; no request traced to db]");
        assert_eq!(summary.scope.verdict_suffix(), suffix, "{client}");
        assert_eq!(summary.verdict, Verdict::Inconclusive, "{client}");
    }
}

#[test]
fn queries_of_a_handler_reach_a_service_despite_heartbeats() {
    let summary = run("scope-queries", "get: 'http://localhost:8080/query', rate: 5/s", "");
    assert_eq!(summary.scope.verdict_suffix(), " [reads only]");
    assert_eq!(summary.verdict, Verdict::Passed);
}

/// A server that responds to GET with the body of the last POST. It also polls `app`.
fn load_queue(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    Ok(Program::new(ProgramInfo::default(), |host: Host, _: Shutdown| serve_queue(host)))
}

async fn serve_queue(host: Host) -> io::Result<()> {
    let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
    let (net, url) = (host.net.clone(), HttpUrl::parse("http://app/").unwrap());
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_millis(100)).await;
            let _ = send_once(&net, &url, &Default::default(), Duration::from_secs(1)).await;
        }
    });
    let last = Arc::new(Mutex::new(String::new()));
    let stored = last.clone();
    let read = move || async move { last.lock().clone() };
    let write = move |body: String| async move { *stored.lock() = body };
    axum::serve(listener, Router::new().route("/", get(read).post(write))).await
}

#[test]
fn consumer_is_reached_only_if_it_reads_a_written_value() {
    let compose = "services: {app: {image: test/q, ports: ['8080:80']}, worker: {image: test/q}}";
    for (body, is_reached) in [("order${id}", true), ("other${id}", false)] {
        let scenario = format!(
            "scenario: test
system: {{compose: docker-compose.yml, use: {{test/q: queue}}}}
clients:
  - {{name: load, post: 'http://localhost:8080/', body: '{body}', rate: 5/s,
      operation: {{f: add, value: 'order${{id}}'}}}}
phases: [{{phase: writes, for: 2s}}]"
        );
        let files = [("docker-compose.yml", compose)];
        let plan = valid_plan("scope-consumer", &scenario, &files, &[("queue", load_queue)]);
        let scope = simulate(&plan, 1).summary.scope;
        assert_eq!(scope.reached.contains("worker"), is_reached, "{scope:?}");
    }
}

#[test]
fn command_reaches_its_container_and_may_write() {
    let (client, step) = (
        "get: 'http://localhost:8080/', rate: 5/s",
        "- {at: 1s, exec: {target: db, command: 'true'}}",
    );
    let scope = run("scope-command", client, step).scope;
    assert!(scope.access == Some(Access::Unknown) && scope.reached.contains("db"), "{scope:?}");
}

/// A test command that requests each address in its arguments, and ignores the results.
fn request_all(
    host: &Host,
    _: &BTreeMap<String, String>,
    args: &[String],
) -> BoxFuture<'static, CommandOutput> {
    let (net, addresses) = (host.net.clone(), args[1..].to_vec());
    Box::pin(async move {
        for address in addresses {
            let url = HttpUrl::parse(&format!("http://{address}/")).unwrap();
            let _ = send_once(&net, &url, &Default::default(), Duration::from_secs(1)).await;
        }
        CommandOutput::status(0)
    })
}

fn load_idle(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    let idle = |_: Host, _: Shutdown| std::future::pending::<io::Result<()>>();
    Ok(Program::new(ProgramInfo::default(), idle))
}

#[test]
fn tests_that_use_a_wrong_address_for_a_service_are_inconclusive() {
    let compose = "services:
  app: {image: test/web, ports: ['8080:80']}
  db: {image: test/web}
  tests: {image: test/idle}";
    for (addresses, cause) in [
        ("localhost, db", Some("`localhost` is the container of tests; use app:80")),
        ("'localhost:8080'", Some("use the service's name and own port")),
        ("'localhost:8080', db", Some("use the service's name and own port")),
        ("'app:81', db", Some("app-1: nothing listens on port 81")),
        ("ap", Some("tests looked up `ap`, which never resolved, and contacted no service")),
        ("app.example", Some("tests looked up `app.example`")),
        ("ap, app", None),
        ("", None),
        ("'localhost:1'", None),
        ("localhost, 'localhost:8080', 'app:81', app, db", None),
    ] {
        let scenario = format!(
            "scenario: test
system: {{compose: docker-compose.yml, use: {{test/web: web, tests: idle}}}}
phases:
  - {{phase: start, for: 2s}}
  - {{phase: test, workload: {{service: tests, command: [request, {addresses}]}}}}"
        );
        let files = [("docker-compose.yml", compose)];
        let plan =
            valid_plan("scope-refused", &scenario, &files, &[("web", load), ("idle", load_idle)]);
        let options = RunOptions::default();
        let record = squall_platform_simulated::run(&plan, request_all, &options, Arc::new(()));
        let Summary { verdict, invariants, notes, .. } = record.unwrap().summary;
        let has_note = notes.iter().any(|note| note.starts_with("tests looked up"));
        assert_eq!(
            has_note,
            addresses.split(", ").any(|it| ["ap", "app.example"].contains(&it)),
            "{addresses}: {notes:?}"
        );
        let expected = if cause.is_some() { Verdict::Inconclusive } else { Verdict::Passed };
        assert_eq!(verdict, expected, "{addresses}: {invariants:?}");
        let has_cause = |cause| invariants.iter().any(|check| check.detail.contains(cause));
        assert!(cause.is_none_or(has_cause), "{addresses}: {invariants:?}");
    }
}

#[test]
fn client_without_any_response_is_inconclusive_unless_failures_are_expected() {
    for (checks, verdict) in [
        ("expect: {max_latency: < 1s}}]", Verdict::Inconclusive),
        ("expect: {status: {5xx: 0%}}}]", Verdict::Inconclusive),
        ("}]\ninvariants: [no-server-error]", Verdict::Inconclusive),
        ("expect: {success: 100%}}]", Verdict::Failed),
        ("expect: {success: < 100%}}]", Verdict::Passed),
        ("steps: [kill: app], expect: {max_latency: < 1m}}]", Verdict::Passed),
        ("steps: [kill: db], expect: {max_latency: < 1m}}]", Verdict::Inconclusive),
        (
            "steps: [latency: {delay: 5ms, target: app}], expect: {max_latency: < 1m}}]",
            Verdict::Inconclusive,
        ),
        ("steps: [{pause: app, for: 1s}], expect: {max_latency: < 1m}}]", Verdict::Inconclusive),
    ] {
        let scenario = format!(
            "scenario: test
system: {{compose: docker-compose.yml, use: {{test/web: web, test/app: app}}}}
clients:
  - {{name: right, get: 'http://app/', rate: 5/s}}
  - {{name: wrong, get: 'http://app:81/', rate: 5/s}}
phases: [{{phase: all, for: 2s, {checks}"
        );
        let files = [("docker-compose.yml", COMPOSE)];
        let plan =
            valid_plan("scope-no-response", &scenario, &files, &[("web", load), ("app", load_app)]);
        assert_eq!(simulate(&plan, 1).summary.verdict, verdict, "{checks}");
    }
}

#[test]
fn fault_explains_missing_responses_only_for_clients_of_its_target() {
    for (address, verdict) in [
        ("localhost:8080", Verdict::Passed),
        ("app", Verdict::Passed),
        ("db:81", Verdict::Inconclusive),
    ] {
        let scenario = format!(
            "scenario: test
system: {{compose: docker-compose.yml, use: {{test/web: web, test/app: web}}}}
clients:
  - {{name: first, get: 'http://app/', rate: 5/s}}
  - {{name: second, get: 'http://{address}/', rate: 5/s}}
phases: [{{phase: all, for: 2s, steps: [kill: app], expect: {{max_latency: < 1m}}}}]"
        );
        let files = [("docker-compose.yml", COMPOSE)];
        let plan = valid_plan("scope-other-fault", &scenario, &files, &[("web", load)]);
        let summary = simulate(&plan, 1).summary;
        assert_eq!(summary.verdict, verdict, "{address}: {:?}", summary.invariants);
    }
}
