//! Tests of the dashboard's data model.

use std::collections::BTreeMap;

use squall_record::{
    Event, Failure, HttpResult, Line, Log, Phase, Pod, RequestRecord, RunRecord, State,
    StateChange, Summary, TimedEvent, Verdict,
};
use squall_report::watch::{ResponseCounts, Watch};

fn phase(name: &str, from_s: u64, to_s: u64) -> Phase {
    Phase {
        name: name.to_owned(),
        from_ms: from_s * 1000,
        to_ms: to_s * 1000,
        requests: 0,
        ok: 0,
        failed: 0,
        by_status: BTreeMap::new(),
        by_backend: BTreeMap::new(),
        by_database: BTreeMap::new(),
        answers: Default::default(),
        latency_ms: None,
        max_latency_ms: 0.0,
        longest_outage_ms: None,
        ineffective_faults: Vec::new(),
        off_since: BTreeMap::new(),
        moved: Default::default(),
        expectations: vec![],
    }
}

fn sample(sent_ms: u64, latency_ms: u64, backend: Option<&str>) -> RequestRecord {
    RequestRecord {
        request: None,
        operation: None,
        effect: None,
        client: "load".into(),
        sent_us: sent_ms * 1000,
        latency_us: latency_ms * 1000,
        outcome: match backend {
            Some(_) => HttpResult::Status(200),
            None => HttpResult::Failure(Failure::Timeout),
        },
        backend: backend.map(Into::into),
        database: backend.map(|_| "pg1".into()),
        value: None,
        body: None,
    }
}

fn pod(at_ms: u64, name: &str, status: &str, ready: bool) -> StateChange {
    StateChange {
        at_us: at_ms * 1000,
        state: State::Pod(Pod {
            name: name.into(),
            workload: "backend".into(),
            node: None,
            address: None,
            status: status.into(),
            ready,
            restarts: 0,
        }),
    }
}

fn timed_event(at_ms: u64, host: &str, event: Event) -> TimedEvent {
    TimedEvent::new(at_ms * 1000, host, event)
}

fn begins(timed: TimedEvent, number: u32) -> TimedEvent {
    let begins = Some(number);
    TimedEvent { begins, ..timed }
}

fn ends(timed: TimedEvent, numbers: &[u32]) -> TimedEvent {
    let ends = numbers.to_vec();
    TimedEvent { ends, ..timed }
}

fn record() -> RunRecord {
    RunRecord {
        summary: Summary {
            scenario: "by hand".to_owned(),
            platform: Default::default(),
            seed: 1,
            verdict: Verdict::Passed,
            virtual_ms: 60_000,
            wall_ms: 0,
            events: 0,
            trace_hash: String::new(),
            phases: vec![phase("calm", 5, 20), phase("storm", 20, 60)],
            invariants: vec![],
            unmet: Vec::new(),
            faults_had_no_effect: false,
            startups: Default::default(),
            unsupported: Vec::new(),
            nondeterminism: Vec::new(),
            ignored: vec![],
            notes: vec![],
        },
        requests: vec![],
        request_traces: Default::default(),
        connections: Default::default(),
        exchanges: Default::default(),
        events: vec![],
        changes: vec![],
        log: Log::default(),
        epoch_us: 1_735_689_600 * S,
        origin: Default::default(),
    }
}

const S: u64 = 1_000_000;

#[test]
fn frame_shows_the_phase_that_is_active_at_its_time() {
    let record = record();
    let watch = Watch::new(&record);
    let of = |at_us| watch.at(at_us).phase.map(|at| (at.phase.name.clone(), at.number));
    assert_eq!(of(0), None);
    assert_eq!(of(5 * S), Some(("calm".to_owned(), 1)));
    assert_eq!(of(20 * S - 1), Some(("calm".to_owned(), 1)));
    assert_eq!(of(20 * S), Some(("storm".to_owned(), 2)));
    // Times after the end are clamped.
    assert_eq!(watch.at(999 * S).at_us, 60 * S);
    assert_eq!(watch.at(61 * S).clock_s, 1_735_689_660);
    assert_eq!(watch.phases_us().collect::<Vec<_>>(), [5 * S, 20 * S]);
}

#[test]
fn frame_shows_pods_and_endpoints_as_they_were_at_its_time() {
    let mut record = record();
    record.changes = vec![
        pod(0, "b-2", "Pending", false),
        pod(0, "b-1", "Running", true),
        pod(3_000, "b-2", "Running", true),
        StateChange {
            at_us: 4 * S,
            state: State::Endpoints {
                service: "backend".into(),
                ready: vec!["10.42.0.1:8000".into()],
            },
        },
        StateChange { at_us: 9 * S, state: State::PodGone { name: "b-1".into() } },
    ];
    let watch = Watch::new(&record);
    let pods = |at_us| {
        let pods = watch.at(at_us).pods;
        let pods = pods.iter().map(|pod| format!("{} {}", pod.name, pod.status));
        pods.collect::<Vec<_>>()
    };
    assert_eq!(pods(S), ["b-1 Running", "b-2 Pending"]);
    assert_eq!(pods(3 * S), ["b-1 Running", "b-2 Running"]);
    assert_eq!(pods(9 * S), ["b-2 Running"]);
    // Seeking backwards gives the same state.
    assert_eq!(pods(S), ["b-1 Running", "b-2 Pending"]);
    assert!(watch.at(3 * S).endpoints.is_empty());
    let endpoints = watch.at(4 * S).endpoints;
    assert_eq!(endpoints[0].0.as_str(), "backend");
    assert_eq!(endpoints[0].1[0].as_str(), "10.42.0.1:8000");
}

#[test]
fn fault_is_shown_as_active_until_it_is_healed() {
    let mut record = record();
    let fault = |words: &str| Event::Fault(words.to_owned());
    let repair = |words: &str| Event::Healed(words.to_owned());
    record.events = vec![
        begins(timed_event(6_000, "a", fault("cpu stress")), 1),
        begins(timed_event(6_000, "b", fault("cpu stress")), 1),
        // An overlapping fault with the same description is still a separate fault.
        begins(timed_event(7_000, "a", fault("cpu stress")), 2),
        begins(timed_event(8_000, "network", fault("loss 25%")), 3),
        ends(timed_event(10_000, "a", repair("cpu stress over")), &[1]),
        ends(timed_event(10_000, "b", repair("cpu stress over")), &[]),
        timed_event(11_000, "network", repair("healed")),
        ends(timed_event(12_000, "network", repair("healed")), &[2, 3]),
    ];
    let watch = Watch::new(&record);
    let now = |at_us| {
        let faults = watch.at(at_us).faults;
        let faults = faults.iter().map(|fault| {
            let hosts = fault.host_list().replace(", ", "+");
            format!("{} {hosts}: {}", fault.from_us / S, fault.event.event)
        });
        faults.collect::<Vec<_>>()
    };
    assert_eq!(now(6 * S), ["6 a+b: cpu stress"]);
    let all = ["6 a+b: cpu stress", "7 a: cpu stress", "8 network: loss 25%"];
    assert_eq!(now(9 * S), all);
    assert_eq!(now(11 * S), all[1..]);
    assert_eq!(now(12 * S), [""; 0]);
}

#[test]
fn kill_is_shown_as_active_until_the_killed_container_is_ready_again() {
    let mut record = record();
    record.changes = vec![
        pod(0, "p-backend-1", "running", true),
        pod(0, "p-backend-2", "running", true),
        pod(6_000, "p-backend-2", "exited (137)", false),
        pod(30_000, "p-backend-2", "running", true),
    ];
    let kill = |host: &str| timed_event(6_000, host, Event::Killed);
    // Targets: the pod, its workload, its replica number, another pod, and a name without pods.
    for (host, until) in [
        ("p-backend-2", 30),
        ("backend", 30),
        ("backend-2", 30),
        ("p-backend-1", 9),
        ("network", 9),
    ] {
        record.events = vec![kill(host)];
        let watch = Watch::new(&record);
        assert_eq!(watch.at(until * S - 1).faults.len(), 1, "{host}");
        assert!(watch.at(until * S).faults.is_empty(), "{host}");
    }
}

#[test]
fn request_counts_as_served_at_the_time_its_response_arrives() {
    let mut record = record();
    record.changes = vec![pod(0, "b-3", "Running", true)];
    record.requests = vec![
        sample(5_000, 100, Some("b-1")),
        sample(5_500, 9_000, Some("b-2")),
        sample(6_000, 2_000, None),
        sample(14_200, 100, Some("b-1")),
        sample(50_000, 100, Some("b-3")),
    ];
    let watch = Watch::new(&record);
    let served = |at_us| {
        let served = watch.at(at_us).backends;
        let each = served.iter().map(|one| (one.name.as_str(), one.second, one.ten_seconds));
        each.collect::<Vec<_>>()
    };
    // b-3 exists and serves later. b-2 does not exist and has not responded yet.
    assert_eq!(served(6 * S), [("b-1", 1, 1), ("b-3", 0, 0)]);
    assert_eq!(served(14_500_000), [("b-1", 1, 2), ("b-2", 1, 1), ("b-3", 0, 0)]);
    assert_eq!(served(40 * S), [("b-3", 0, 0)]);
    assert_eq!(watch.at(14_500_000).databases[0].ten_seconds, 3);
    // At 7 s two requests are in flight, the older one for 1.5 s.
    assert_eq!(watch.at(7 * S).waiting, (2, 1_500_000));
    assert_eq!(watch.at(40 * S).waiting, (0, 0));
}

#[test]
fn responses_are_counted_per_second_for_last_minute() {
    let mut record = record();
    record.requests = vec![
        sample(0, 0, Some("b")),
        sample(100, 899, Some("b")),
        sample(100, 900, Some("b")),
        sample(1_200, 300, None),
    ];
    let watch = Watch::new(&record);
    let answers = |at_us| watch.at(at_us).responses;
    let of = |ok, failed| ResponseCounts { ok, failed };
    assert_eq!(answers(0), [of(1, 0)]);
    assert_eq!(answers(S - 1), [of(2, 0)]);
    assert_eq!(answers(S), [of(2, 0), of(1, 0)]);
    assert_eq!(answers(1_500_000), [of(2, 0), of(1, 1)]);
    assert_eq!(answers(60 * S).len(), 60);
    assert_eq!(answers(60 * S)[0], of(1, 1));
}

#[test]
fn frame_excludes_later_events_and_logs() {
    let mut record = record();
    record.events = vec![timed_event(5_000, "a", Event::Note("x".to_owned()))];
    record.log.lines = vec![Line { at_us: 6 * S, host: "a".into(), text: "y".to_owned() }];
    let watch = Watch::new(&record);
    let seen = |at_us| {
        let frame = watch.at(at_us);
        (frame.events.len(), frame.lines.len())
    };
    assert_eq!(seen(5 * S - 1), (0, 0));
    assert_eq!(seen(5 * S), (1, 0));
    assert_eq!(seen(6 * S), (1, 1));
}
