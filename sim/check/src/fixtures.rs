//! Builders of run records for the unit tests of invariants. Times are in whole seconds.

use squall_record::{
    Event, Failure, Fault, HttpResult, Phase, Pod, RequestRecord, RunRecord, State, StateChange,
    Summary, TimedEvent,
};

use crate::{CheckedRun, InvariantCheck, InvariantResult};

/// Checks one invariant against a record.
pub fn evaluate(invariant: &impl InvariantCheck, record: &RunRecord) -> InvariantResult {
    let result = invariant.check(&CheckedRun::new(record));
    result.unwrap_or_else(InvariantResult::inconclusive)
}

/// Asserts that each case, given as `(description, actual, expected)`, has the expected result.
#[track_caller]
pub fn assert_results(cases: &[(&str, Option<bool>, Option<bool>)]) {
    for (what, actual, expected) in cases {
        assert_eq!(actual, expected, "{what}");
    }
}

pub fn record(requests: Vec<RequestRecord>) -> RunRecord {
    let summary = Summary { scenario: "by hand".to_owned(), seed: 1, ..Summary::default() };
    RunRecord { summary, requests, ..RunRecord::default() }
}

pub fn ok(at_s: u64) -> RequestRecord {
    status(at_s, 200)
}

pub fn status(at_s: u64, status: u16) -> RequestRecord {
    request(at_s, HttpResult::Status(status))
}

pub fn fails(at_s: u64) -> RequestRecord {
    request(at_s, HttpResult::Failure(Failure::Timeout))
}

pub fn by(at_s: u64, backend: &str) -> RequestRecord {
    RequestRecord { backend: Some(backend.into()), ..ok(at_s) }
}

pub fn read(at_s: u64, value: i64) -> RequestRecord {
    RequestRecord { client: "reads".into(), value: Some(value), ..ok(at_s) }
}

pub fn fault(at_s: u64) -> TimedEvent {
    event_at(at_s, Event::Fault { fault: Fault::Reset, description: "changed".to_owned() })
}

pub fn repair(at_s: u64) -> TimedEvent {
    event_at(at_s, Event::Healed("changed".to_owned()))
}

fn request(at_s: u64, outcome: HttpResult) -> RequestRecord {
    RequestRecord::new("load".into(), at_s * 1_000_000, 1000, outcome)
}

pub fn event_at(at_s: u64, event: Event) -> TimedEvent {
    TimedEvent::new(at_s * 1_000_000, "backend1", event)
}

/// Returns a successful request with no body or extracted values.
pub fn empty(at_s: u64, client: &str) -> RequestRecord {
    RequestRecord { client: client.into(), ..ok(at_s) }
}

/// Returns a state change that creates a running pod at time 0.
pub fn pod_of(name: &str, workload: &str) -> StateChange {
    let pod = Pod {
        name: name.into(),
        hostname: None,
        workload: workload.into(),
        node: None,
        status: "running".into(),
        ready: true,
        restarts: 0,
        is_final: false,
    };
    StateChange { at_us: 0, state: State::Pod(pod) }
}

/// Returns the summary of a phase without requests.
pub fn phase(name: &str, from_s: u64, to_s: u64) -> Phase {
    Phase { name: name.to_owned(), from_ms: from_s * 1000, to_ms: to_s * 1000, ..Phase::default() }
}

/// Returns the request, sent exactly when a request sent at `at_s` gets its response.
pub fn after_answer(at_s: u64, request: RequestRecord) -> RequestRecord {
    let sent_us = ok(at_s).ended_us();
    RequestRecord { sent_us, ..request }
}

/// Returns the event, timed exactly when a request sent at `at_s` gets its response.
pub fn at_answer(at_s: u64, event: TimedEvent) -> TimedEvent {
    let at_us = ok(at_s).ended_us();
    TimedEvent { at_us, ..event }
}

pub fn lasting(seconds: u64, request: RequestRecord) -> RequestRecord {
    let latency_us = seconds * 1_000_000;
    RequestRecord { latency_us, ..request }
}

pub fn record_with_events(events: &[TimedEvent], requests: Vec<RequestRecord>) -> RunRecord {
    RunRecord { events: events.to_vec(), ..record(requests) }
}
