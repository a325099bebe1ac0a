//! Tests what healing restores, the load of the quiet period, and the wait for a long `lag`.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{get, post};
use squall_host::{Diagnostics, Host, Mutex, ProcessSpec, Program, ProgramInfo, Shutdown};
use squall_record::{Event, ProcessAction, RunRecord, Verdict};
use tokio::time::sleep;

use crate::common::{load, open_plan, registry, serve, simulate};

/// Lists the first item after each of the delays in `DELAYS_S` has elapsed in turn, and the others at once.
fn load_queue(spec: &ProcessSpec) -> Result<Program, Diagnostics> {
    let delays_s = Vec::from_iter(spec.env["DELAYS_S"].split(' ').map(|it| it.parse().unwrap()));
    Ok(Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
        let items = Arc::new(Mutex::new(Vec::new()));
        let listed = items.clone();
        let delays_s = Arc::new(Mutex::new(delays_s.clone()));
        let add = async move |Path(item): Path<u64>| {
            let delays_s = std::mem::take(&mut *delays_s.lock());
            tokio::spawn(async move {
                for delay_s in delays_s {
                    sleep(Duration::from_secs(delay_s)).await;
                }
                items.lock().push(item);
            });
            StatusCode::ACCEPTED
        };
        let list = async move || format!("{:?}", *listed.lock());
        let app = Router::new().route("/{item}", post(add)).route("/", get(list));
        async move { serve(&host, app, shutdown).await }
    }))
}

/// Serves 25 requests per second. A request takes four times as long if the backlog exceeds 1 s.
fn load_overloadable(_: &ProcessSpec) -> Result<Program, Diagnostics> {
    Ok(Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
        let idle_at = Arc::new(Mutex::new(tokio::time::Instant::now()));
        let work = async move || {
            let now = tokio::time::Instant::now();
            let mut idle_at = idle_at.lock();
            let is_late = *idle_at > now + Duration::from_secs(1);
            *idle_at = now.max(*idle_at) + Duration::from_millis(if is_late { 160 } else { 40 });
            *idle_at = (now + Duration::from_secs(5)).min(*idle_at);
            if is_late { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK }
        };
        async move { serve(&host, Router::new().route("/", get(work)), shutdown).await }
    }))
}

/// Logs how often it has started with its volume, and exits with 0 if `JOB` is set.
fn load_starts(spec: &ProcessSpec) -> Result<Program, Diagnostics> {
    let is_job = spec.env.contains_key("JOB");
    Ok(Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| async move {
        host.disk.append("/data/starts", "x".into()).await?;
        host.out.line(&format!("start {}", host.disk.read("/data/starts").await?.len()));
        if !is_job {
            shutdown.requested().await;
        }
        Ok::<_, std::io::Error>(())
    }))
}

/// Runs the service `app` with a program and further keys.
fn run(program: &str, keys: &str, scenario: &str) -> RunRecord {
    run_services(program, &format!("app: {{image: test/app, {keys}}}"), scenario)
}

fn run_services(program: &str, services: &str, scenario: &str) -> RunRecord {
    let directory = tempfile::tempdir().unwrap();
    let compose = format!("services: {{{services}}}\nvolumes: {{data: {{}}}}");
    let head =
        format!("scenario: test\nsystem: {{compose: compose.yml, use: {{test/app: {program}}}}}\n");
    let programs = registry(&[
        ("web", load),
        ("queue", load_queue),
        ("starts", load_starts),
        ("overloadable", load_overloadable),
    ]);
    let plan =
        open_plan(directory.path(), &(head + scenario), &[("compose.yml", &compose)], &programs);
    simulate(&plan.unwrap(), 1)
}

#[test]
fn healing_restores_whatever_a_step_stopped() {
    for step in ["kill: app", "stop: app", "pause: app", "power_off: app", "scale: {app: 0}"] {
        let scenario = format!(
            "clients: [{{name: load, get: 'http://app/', rate: 1/s, timeout: 1s}}]
phases: [{{phase: one, for: 9s, steps: [{{at: 2s, {step}}}]}}]"
        );
        let record = run("web", "", &scenario);
        assert_eq!(record.summary.verdict, Verdict::Passed, "{step}");
        assert!(!record.counted_requests().last().unwrap().is_ok(), "{step}");
        assert!(record.requests.last().unwrap().is_ok(), "{step}");
    }
}

#[test]
fn healing_leaves_other_scaling_and_a_container_that_was_started() {
    let steps = "{scale: {app: 2}}, {at: 3s, kill: app}, {at: 5s, start: [app-1, app-2]}";
    let record = run("web", "", &format!("phases: [{{phase: one, for: 9s, steps: [{steps}]}}]"));
    let mut later = record.events.iter().skip_while(|it| it.event != Event::ScenarioEnded);
    assert_eq!(record.summary.verdict, Verdict::Passed);
    assert!(later.all(|it| it.event.fault().is_none()), "{:#?}", record.events);
}

#[test]
fn healing_resumes_the_rest_of_a_partly_resumed_service() {
    let phases = "phases: [{phase: one, for: 9s, steps: [{pause: app}, {at: 3s, unpause: app-1}]}]";
    assert_eq!(run("web", "deploy: {replicas: 2}", phases).summary.verdict, Verdict::Passed);
}

#[test]
fn healing_keeps_the_volume_of_a_service_and_does_not_repeat_a_job() {
    let starts = |keys: &str, step: &str| {
        let phases = format!("phases: [{{phase: one, for: 9s, steps: [{{at: 2s, {step}}}]}}]");
        let record = run("starts", &format!("volumes: ['data:/data'], {keys}"), &phases);
        record.log.lines.into_iter().rfind(|line| line.text.starts_with("start")).unwrap().text
    };
    assert_eq!(starts("", "scale: {app: 0}"), "start 2");
    assert_eq!(starts("environment: {JOB: 1}", "stop: app"), "start 1");
    assert_eq!(starts("environment: {JOB: 1}", "power_off: app"), "start 1");
}

#[test]
fn healing_starts_a_service_after_its_dependency() {
    let services = "api: {image: test/app, depends_on: [db]}, db: {image: test/app}";
    let record = run_services(
        "web",
        services,
        "phases: [{phase: one, for: 3s, steps: [{kill: [api, db]}]}]",
    );
    let db_ready_us =
        record.pod_histories().into_iter().find(|(name, _)| name.as_str().contains("db"));
    let db_ready_us = db_ready_us.unwrap().1.last().unwrap().0;
    let api_start = record
        .events
        .iter()
        .find(|it| it.event.is(ProcessAction::Start) && it.host.as_str() == "api");
    assert!(api_start.unwrap().at_us >= db_ready_us, "{:#?}", record.events);
}

#[test]
fn overload_that_only_a_lower_load_ends_is_not_a_recovery() {
    let verdict = |rate| {
        let scenario = format!(
            "clients: [{{name: load, get: 'http://app/', rate: {rate}}}]
phases:
  - {{phase: stall, for: 12s, steps: [{{at: 1s, pause: app, for: 8s}}]}}
  - {{phase: drain, for: 1s, load: off}}"
        );
        run("overloadable", "", &scenario).summary.verdict
    };
    assert_eq!([verdict("10/s"), verdict("5/s")], [Verdict::Failed, Verdict::Passed]);
}

#[test]
fn long_lag_is_skipped_in_pauses_that_advance_a_chain_of_timers() {
    let scenario = "
clients:
  - {name: writer, post: 'http://app/${id}', think_time: 1s, operation: {f: add, value: '${id}'}}
  - {name: reader, get: 'http://app/', think_time: 1s, operation: {f: read, value: '$[*]'}}
phases: [{phase: one, for: 3s}]
invariants: [set: {lag: 70m}]";
    for (delays_s, verdict, pauses) in [
        ("100", Verdict::Passed, 0),
        ("180 180 180 180 180 180", Verdict::Passed, 6),
        ("3600 100", Verdict::Passed, 8),
        ("9000", Verdict::Failed, 8),
    ] {
        let record = run("queue", &format!("environment: {{DELAYS_S: '{delays_s}'}}"), scenario);
        let skips = record.events.iter().filter(|it| matches!(it.event, Event::TimeSkipped { .. }));
        assert_eq!((record.summary.verdict, skips.count()), (verdict, pauses), "{delays_s}");
        assert!(!record.events.iter().any(|it| it.event.is(ProcessAction::Pause)));
    }
}

#[test]
fn system_runs_before_a_read_at_which_the_lag_has_expired_early() {
    // The lag begins with the first write, ten minutes before the final reads. It has expired at the
    // read that follows the first timer.
    let scenario = "
clients:
  - {name: writer, post: 'http://app/${id}', think_time: 1m, operation: {f: add, value: '${id}'}}
  - {name: reader, get: 'http://app/', think_time: 1m, operation: {f: read, value: '$[*]'}}
phases: [{phase: one, for: 10m}]
invariants: [set: {lag: 1h}]";
    let record = run("queue", "environment: {DELAYS_S: '3400 100'}", scenario);
    assert_eq!(record.summary.verdict, Verdict::Passed);
}
