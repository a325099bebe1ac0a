//! Tests the description of an experiment on records. Times are in milliseconds.

use serde_json::json;
use squall_record::{
    CallBehaviour, Event, HttpResult, ProcessAction, RequestImpact, State, StateChange, TimedEvent,
};

use super::*;

const FROM_MS: u64 = 10_000;

fn state(at_ms: u64, name: &str, is_ready: bool) -> StateChange {
    let pod = json!({"name": name, "workload": name, "status": "running", "ready": is_ready, "restarts": 0});
    StateChange { at_us: at_ms * 1000, state: State::Pod(serde_json::from_value(pod).unwrap()) }
}

fn event(at_ms: u64, host: &str, event: impl Into<Event>) -> TimedEvent {
    TimedEvent { targets: vec![host.into()], ..TimedEvent::new(at_ms * 1000, host, event.into()) }
}

/// `db` is down from the start of the experiment until `to_ms`. Each request has its client, its send time, its
/// latency and its status.
fn record(to_ms: u64, requests: &[(&str, u64, u64, u16)]) -> RunRecord {
    let mut record = RunRecord::default();
    record.origin.clients = ["a", "b"].map(|it| (it.into(), format!("GET /{it}"))).into();
    record.changes = vec![
        state(0, "api", true),
        state(0, "db", true),
        state(FROM_MS, "db", false),
        state(to_ms, "db", true),
    ];
    record.events = vec![
        event(0, "api", Event::ContainerStarted),
        event(0, "db", Event::ContainerStarted),
        event(FROM_MS, "db", ProcessAction::Kill),
        event(to_ms, "db", ProcessAction::Start),
        event(to_ms, "db", Event::ContainerStarted),
    ];

    record.requests.extend(requests.iter().map(|&(client, sent_ms, latency_ms, status)| {
        RequestRecord::new(
            client.into(),
            sent_ms * 1000,
            latency_ms * 1000,
            HttpResult::Status(status),
        )
    }));
    record.requests.sort_by_key(|it| it.sent_us);
    record
}

/// Returns a call that `callee` serves from its start to its end.
fn served(caller: &str, callee: &str, from_ms: u64, to_ms: u64) -> CallSpan {
    let open_us = from_ms * 1000..to_ms * 1000;
    let served_us = open_us.clone();
    CallSpan {
        caller: caller.into(),
        callee: callee.into(),
        open_us,
        has_response: true,
        served_us,
        answered_us: to_ms * 1000,
    }
}

fn unanswered(from_ms: u64, to_ms: u64) -> CallSpan {
    CallSpan {
        has_response: false,
        served_us: NEVER..NEVER,
        answered_us: NEVER,
        ..served("api", "db", from_ms, to_ms)
    }
}

fn describe(record: &RunRecord, calls: &[CallSpan]) -> Experiment {
    measure(&Rules::default(), record, &BTreeMap::new(), calls, FROM_MS * 1000)
}

#[test]
fn request_fails_only_if_none_succeeds_during_the_fault() {
    let impact = |requests: &[(u64, u64, u16)]| {
        let requests =
            requests.iter().map(|&(at_ms, latency_ms, status)| ("a", at_ms, latency_ms, status));
        let record = record(15_000, &Vec::from_iter(requests.chain([("a", 16_000, 1, 200)])));
        describe(&record, &[]).request_effects.first().map(|it| it.impact)
    };

    assert_eq!(impact(&[(11_000, 1, 503), (14_000, 1_500, 200)]), Some(RequestImpact::Fails));
    assert_eq!(
        impact(&[(11_000, 1, 503), (12_000, 1, 200)]),
        Some(RequestImpact::Errors { count: 1 })
    );
    assert_eq!(impact(&[(15_500, 1, 503)]), Some(RequestImpact::Errors { count: 1 }));
    assert_eq!(
        impact(&[(11_000, 4_500, 200)]),
        Some(RequestImpact::Waits { latency_us: 4_500_000, is_partial: false })
    );
    assert_eq!(impact(&[(11_000, 1, 200)]), Some(RequestImpact::Works));
    assert_eq!(impact(&[]), None);
}

#[test]
fn same_path_on_another_port_is_another_kind_of_request() {
    let mut record = record(15_000, &[("a", 11_000, 1, 503), ("b", 12_000, 1, 200)]);
    record.origin.clients.insert("b".into(), "GET /a".to_owned());
    let names = |port_of_b| {
        let ports = BTreeMap::from([("a", 80), ("b", port_of_b)]);
        let effects =
            measure(&Rules::default(), &record, &ports, &[], FROM_MS * 1000).request_effects;
        Vec::from_iter(effects.into_iter().map(|it| it.name))
    };

    assert_eq!(names(80), ["GET /a"]);
    assert_eq!(names(81), ["GET /a (port 80)", "GET /a (port 81)"]);
}

#[test]
fn request_is_independent_only_if_no_call_that_may_be_its_own_reaches_the_target() {
    let is_independent = |call: Option<CallSpan>| {
        let requests =
            [("a", 11_000, 4_500, 200), ("b", 10_500, 4_600, 200), ("a", 16_000, 5, 200)];
        let mut calls = vec![unanswered(10_501, 15_000), served("a", "api", 16_000, 16_005)];
        calls.extend(call);
        calls.sort_by_key(|it| it.open_us.start);
        let mut record = record(15_000, &requests);
        assert!(!describe(&record, &calls).request_effects[0].is_independent, "db was killed");

        record.events[2] =
            TimedEvent { begins: Some(1), ..event(FROM_MS, "db", ProcessAction::Pause) };
        record.events[3] =
            TimedEvent { ends: vec![1], ..event(15_000, "db", ProcessAction::Unpause) };
        describe(&record, &calls).request_effects[0].is_independent
    };

    assert!(is_independent(None));
    assert!(is_independent(Some(served("worker", "db", 16_001, 16_002))));
    assert!(!is_independent(Some(served("api", "db", 16_001, 16_002))));
    // A cache miss during the fault, while the other request is in flight.
    assert!(!is_independent(Some(unanswered(11_001, 15_000))));
    // A peer replicates over a connection that the target has opened.
    assert!(!is_independent(Some(served("db", "api", 1, 2))));
}

fn behaviours(calls: &[CallSpan]) -> Vec<CallBehaviour> {
    describe(&record(135_000, &[]), calls).call_effects.iter().map(|it| it.behaviour).collect()
}

#[test]
fn call_is_still_waiting_only_while_the_request_is_unanswered() {
    let endless = unanswered(10_002, 135_000);
    let request = served("a", "api", 10_001, 135_001);
    let expected = [CallBehaviour::StillWaiting { minutes: 2 }];
    assert_eq!(behaviours(&[request.clone(), endless.clone()]), expected);

    let abandoned = CallSpan { answered_us: NEVER, ..served("a", "api", 10_001, 20_000) };
    assert_eq!(behaviours(&[abandoned, endless.clone()]), expected);

    // The proxy has given up, and the service has not.
    let proxied = [served("a", "web", 10_000, 70_000), served("web", "api", 10_001, 135_001)];
    assert_eq!(behaviours(&[&proxied[..], std::slice::from_ref(&endless)].concat()), expected);

    assert_eq!(behaviours(&[served("a", "api", 10_001, 18_000), endless.clone()]), []);
    assert_eq!(behaviours(&[request.clone(), unanswered(10_002, 131_000)]), []);
    assert_eq!(behaviours(&[served("cron", "api", 10_001, 135_001), endless]), []);
    let background = unanswered(11_000, 135_000);
    assert_eq!(behaviours(&[request, unanswered(10_002, 25_000), background]), []);
}

#[test]
fn retries_are_reported_only_without_a_pause_and_for_requests_that_do_not_overlap() {
    let retries = |pause_ms: u64, requests_ms: &[u64]| {
        let mut calls = Vec::new();
        for at_ms in requests_ms {
            calls.push(served("a", "api", *at_ms, at_ms + 9_000));
            let starts_ms = (0..4).map(|attempt| at_ms + 2 + attempt * (1_000 + pause_ms));
            calls.extend(starts_ms.map(|from_ms| unanswered(from_ms, from_ms + 1_000)));
        }
        calls.sort_by_key(|it| it.open_us.start);
        behaviours(&calls)
    };

    assert_eq!(retries(1, &[11_000, 21_000]), [CallBehaviour::ImmediateRetries { calls: 4 }]);
    assert_eq!(retries(1, &[11_000]), []);
    assert_eq!(retries(100, &[11_000, 21_000]), []);
    assert_eq!(retries(1, &[11_000, 19_000]), []);
}

#[test]
fn recovery_is_slow_only_if_it_takes_much_longer_than_the_startup() {
    let with_first_success =
        |at_ms| record(15_000, &[("a", 0, 1, 502), ("a", at_ms, 1, 200), ("a", 27_000, 1, 502)]);
    let slow = describe(&with_first_success(100), &[]);
    assert_eq!((slow.recovery_us, slow.recovers_slowly), (12_000_000, true));
    assert!(!describe(&with_first_success(8_000), &[]).recovers_slowly);

    let mut restarted = with_first_success(100);
    restarted.events.push(event(26_000, "api", Event::ContainerStarted));
    assert!(!describe(&restarted, &[]).recovers_slowly);
}
