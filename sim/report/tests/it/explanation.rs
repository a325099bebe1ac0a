//! Tests of the explanation of a failure to recover.

use squall_record::{
    Contact, ContactKind, HttpResult, Invariant, Line, ProcessAction, RequestRecord, RunRecord,
    TimedEvent,
};
use squall_report::text::Verbosity;

use crate::common::{empty_record, terminal};

const SECOND_US: u64 = 1_000_000;

/// `db` restarts from 5 s to 10 s, and a request through `web` and `api` fails at 60 s. `api` has
/// last called `db` at `call_s`.
fn record(call_s: u64) -> RunRecord {
    let mut record = empty_record();
    let step =
        |at_s: u64, action: ProcessAction| TimedEvent::new(at_s * SECOND_US, "db", action.into());
    record.events = vec![step(5, ProcessAction::Kill), step(10, ProcessAction::Start)];
    let request = |at_s: u64, status| {
        RequestRecord::new("load".into(), at_s * SECOND_US, 0, HttpResult::Status(status))
    };
    let failed = RequestRecord { body: Some("pool closed".into()), ..request(60, 503) };
    record.requests = vec![request(4, 200), failed];
    let calls = [("load", "web", 60), ("web", "api", 60), ("api", "db", call_s)];
    let contacts = calls.into_iter().flat_map(|(host, peer, at_s)| {
        let at_us = at_s * SECOND_US;
        [ContactKind::Request, ContactKind::Response].map(|kind| Contact {
            host: host.into(),
            at_us,
            kind,
            peer: peer.into(),
        })
    });
    record.contacts = Some(contacts.collect());
    let lines = [
        (1, "served 1"),
        (5, "connection lost"),
        (6, "served 2"),
        (6, "  at main"),
        (59, "connection lost"),
    ];
    record.log.lines.extend(lines.map(|(at_s, text)| Line::new(at_s * SECOND_US, "api", text)));
    let check = |name: &str| Invariant {
        name: name.into(),
        passed: Some(false),
        blames: vec![1],
        ..Invariant::default()
    };
    record.summary.invariants = vec![check("recovers"), check("no-server-error")];
    record
}

#[test]
fn service_that_does_not_recover_is_shown_once_with_its_response_log_and_connections() {
    let text = terminal(&record(4), Verbosity::Normal);
    let expected = "
api does not reconnect to db
    5.000 s  db killed
    5.000 s  api | connection lost
   10.000 s  db started
   60.000 s  the client got 503 pool closed
  api → db: last response at 4.000 s, last attempt at 4.000 s

failed";
    assert!(text.contains(expected), "{text}");
    assert_eq!(text.matches("does not").count(), 1, "{text}");
}

#[test]
fn service_that_has_reconnected_is_identified_by_its_new_log_lines() {
    let text = terminal(&record(60), Verbosity::Normal);
    assert!(text.contains("\napi does not recover\n") && !text.contains("api → db"), "{text}");
}

#[test]
fn caller_that_recovers_late_is_named() {
    let mut record = record(70);
    record.requests.push(RequestRecord::new(
        "load".into(),
        70 * SECOND_US,
        0,
        HttpResult::Status(200),
    ));
    let text = terminal(&record, Verbosity::Normal);
    assert!(text.contains("\napi recovers long after db\n"), "{text}");
}
