//! Tests of the outcomes of phases, and of the explanation of a failure.

use serde_json::json;
use squall_record::{
    Contact, ContactKind, Event, Fault, HttpResult, Invariant, Line, Phase, Pod, ProcessAction,
    Property, PropertyKind, RequestRecord, RunRecord, State, StateChange, TimedEvent, Verdict,
};
use squall_report::text::Verbosity;
use squall_report::{markdown, page, perfetto};

use crate::common::{empty_record, terminal, written};

const SECOND_US: u64 = 1_000_000;

fn request(at_s: u64, status: u16) -> RequestRecord {
    RequestRecord::new("load".into(), at_s * SECOND_US, 0, HttpResult::Status(status))
}

fn state(at_s: u64, name: &str, is_ready: bool) -> StateChange {
    let pod = json!({"name": name, "workload": name, "status": "running", "ready": is_ready, "restarts": 0});
    let pod: Pod = serde_json::from_value(pod).unwrap();
    StateChange { at_us: at_s * SECOND_US, state: State::Pod(pod) }
}

fn step(at_s: u64, event: impl Into<Event>) -> TimedEvent {
    TimedEvent {
        targets: vec!["db".into()],
        ..TimedEvent::new(at_s * SECOND_US, "db", event.into())
    }
}

/// `db` is down from 5 s to 10 s, and requests through `web` and `api` fail from 6 s on. `api` has last called
/// `db` at `call_s`.
fn record(call_s: u64) -> RunRecord {
    let mut record = empty_record();
    record.origin.clients.insert("load".into(), "GET /".to_owned());
    record.summary.phases =
        vec![Phase { name: "outage".into(), from_ms: 2_000, to_ms: 20_000, ..Phase::default() }];
    record.changes = ["web", "api", "db"].map(|name| state(0, name, true)).to_vec();
    record.changes.extend([state(5, "db", false), state(10, "db", true)]);
    let start = TimedEvent::new(0, "api", Event::ContainerStarted);
    record.events = vec![start, step(5, ProcessAction::Kill), step(10, ProcessAction::Start)];

    let last = RequestRecord { body: Some("pool closed".into()), ..request(60, 503) };
    record.requests = vec![request(4, 200), request(6, 502), request(12, 503), last];
    let calls = [("load", "web", 60), ("web", "api", 60), ("api", "db", call_s)];
    let contacts = calls.into_iter().flat_map(|(host, peer, at_s)| {
        let contact =
            |kind| Contact { host: host.into(), at_us: at_s * SECOND_US, kind, peer: peer.into() };
        [ContactKind::Request, ContactKind::Response].map(contact)
    });
    record.contacts = Some(contacts.collect());

    let lines = [
        (1, "elected a leader"),
        (3, "served 1"),
        (5, "2025-01-01 00:00:05.1 connection failed"),
        (6, "served 2"),
        (6, "  at main"),
        (7, "elected a leader"),
        (59, "2025-01-01 00:00:59.1 connection failed"),
    ];
    record.log.lines.extend(lines.map(|(at_s, text)| Line::new(at_s * SECOND_US, "api", text)));

    let check = |name: &str| Invariant {
        name: name.into(),
        passed: Some(false),
        blames: vec![2],
        ..Invariant::default()
    };
    record.summary.invariants = vec![check("recovers"), check("no-server-error")];
    record
}

#[test]
fn failed_request_is_explained_once_with_what_changed() {
    let text = terminal(&record(4), Verbosity::Normal);
    let expected = "
`GET /` fails: 503 pool closed
    4.000 s  api got its last response from db, and last called it at 4.000 s
    4.000 s  a request to web succeeded
    5.000 s  db killed, ready again at 10.000 s
    5.000 s  api | connection failed (2× until 59.000 s)
   60.000 s  a request to web failed; 3 failed in a row from 6.000 s

failed";
    assert!(text.contains(expected), "{text}");
    assert_eq!(text.matches("` fails").count(), 1, "{text}");
}

#[test]
fn pre_stop_is_named_only_if_a_terminating_pod_rejected_requests() {
    use ContactKind::{Failure, Request};

    for (deleted_s, kinds, is_named) in [
        (11, &[Request, Failure][..], true),
        (11, &[Request], false),
        (11, &[], false),
        (8, &[Request, Failure], false),
    ] {
        let mut record = record(60);
        let State::Pod(web) = state(0, "web", true).state else { unreachable!() };
        let replica = Pod { name: "web-2".into(), ..web };
        let at_us = deleted_s * SECOND_US;
        record.changes.push(StateChange { at_us, state: State::Pod(replica.clone()) });
        let terminating = Pod { status: "Terminating".into(), ready: false, ..replica };
        record.changes.push(StateChange { at_us, state: State::Pod(terminating) });
        let contact =
            |&kind| Contact { host: "load".into(), at_us: at_us + 1, kind, peer: "web-2".into() };
        record.contacts.as_mut().unwrap().extend(kinds.iter().map(contact));

        let text = terminal(&record, Verbosity::Normal);
        assert_eq!(text.contains("web-2 began to terminate"), is_named, "{text}");
        assert_eq!(text.contains("preStop"), is_named, "{text}");
    }
}

#[test]
fn connection_that_resumed_is_not_a_change() {
    let text = terminal(&record(60), Verbosity::Normal);
    assert!(text.contains("api | connection failed") && !text.contains("last response"), "{text}");
}

#[test]
fn startup_line_is_a_change_unless_its_process_was_restarted() {
    let mut record = record(60);
    record.log.lines.retain(|line| !line.text.contains("failed"));
    let text = terminal(&record, Verbosity::Normal);
    assert!(text.contains("7.000 s  api | elected") && !text.contains("served"), "{text}");

    let restart = [ProcessAction::Restart.into(), Event::ContainerStarted];
    record.events.splice(2..2, restart.map(|event| TimedEvent::new(6 * SECOND_US, "api", event)));
    let text = terminal(&record, Verbosity::Normal);
    assert!(!text.contains("elected"), "{text}");
}

#[test]
fn pass_shows_the_failed_requests_of_each_phase_and_of_the_ending() {
    let mut record = record(60);
    (record.summary.verdict, record.summary.invariants) = (Verdict::Passed, Vec::new());
    let text = terminal(&record, Verbosity::Normal);
    let expected = "
  outage         db killed; 2 of 3 requests failed (502: 1, 503: 1) from 6.000 s to 12.000 s, and so did later ones
  (afterwards)   1 of 1 requests failed (503) at 60.000 s
";
    assert!(text.contains(expected), "{text}");

    record.requests[3] = request(60, 200);
    let text = terminal(&record, Verbosity::Normal);
    assert!(text.contains("and the next 1 succeeded") && !text.contains("afterwards"), "{text}");
}

#[test]
fn host_without_power_is_not_drawn_as_ready() {
    let mut record = record(60);
    record.changes.truncate(3);
    record.events = vec![
        TimedEvent { begins: Some(1), ..step(5, Fault::PowerOff) },
        TimedEvent { ends: vec![1], ..step(10, Fault::PowerOn) },
    ];
    let page = written(|out| page::write(out, &record));
    assert!(page.contains(r#"{"from":5000000,"to":10000000,"status":"no power","is":"down"}"#));
    assert!(written(|out| perfetto::write(out, &record)).contains("no power"));
}

#[test]
fn failures_after_a_later_fault_do_not_count_as_later_ones() {
    let mut record = record(60);
    (record.summary.verdict, record.summary.invariants) = (Verdict::Passed, Vec::new());
    record.requests[2].latency_us = 30 * SECOND_US;
    record.requests.insert(3, request(15, 200));
    record.events.push(step(25, ProcessAction::Kill));
    let text = terminal(&record, Verbosity::Normal);
    assert!(text.contains("to 12.000 s, and the next 1 succeeded"), "{text}");
}

#[test]
fn status_that_completes_a_paginated_read_is_not_a_failed_request() {
    let read = json!({
        "source": "load", "process": "p", "f": "read", "outcome": "ok", "invoked_us": 0, "invoke_index": 0,
    });
    let operation = Some(serde_json::from_value(read).unwrap());
    let mut record = record(60);
    record.requests[1] = RequestRecord { operation, ..request(6, 404) };

    let text = terminal(&record, Verbosity::Normal);
    assert!(text.contains("2 failed in a row from 12.000 s") && !text.contains("404"), "{text}");
}

#[test]
fn only_the_checker_called_set_is_renamed() {
    let mut record = record(60);
    record.summary.invariants[0].name = "set".to_owned();
    let reports = |record: &RunRecord| {
        [terminal(record, Verbosity::Normal), written(|out| markdown::write(out, record))]
    };
    assert!(reports(&record).iter().all(|text| text.contains("no write is lost")));

    let property = Property { kind: PropertyKind::Always, location: None, example: None };
    record.summary.invariants[0].property = Some(property);
    assert!(reports(&record).iter().all(|text| !text.contains("no write is lost")));
}
