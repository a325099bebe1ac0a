//! Decides the check on constructed records. Each has one request per second, and a deployment at 10 s.

use squall_record::{AcceptedFailure, Event, FailedCheck, Fault, RunRecord, StateChange, Verdict};

use super::*;
use crate::fixtures::{event_at, fault, ok, pod_of, record};
use crate::verdict::{ControlResult, Controls, Rules, decide};

const S: u64 = 1_000_000;
const REFUSED: HttpResult = HttpResult::Failure(Failure::Refused);

fn rules() -> Rules {
    let client =
        ClientRules { name: "load".into(), ignored_statuses: vec![409], ..Default::default() };
    Rules { requests_keep_working: true, clients: vec![client], ..Rules::default() }
}

fn deployed(errors: Range<u64>, outcome: HttpResult) -> RunRecord {
    let request = |at_s| {
        if errors.contains(&at_s) { RequestRecord { outcome, ..ok(at_s) } } else { ok(at_s) }
    };
    let events = vec![event_at(10, Fault::Deploy(Box::default()).into())];
    RunRecord { events, ended_us: Some(40 * S), ..record((0..40).map(request).collect()) }
}

fn status(errors: Range<u64>, status: u16) -> RunRecord {
    deployed(errors, HttpResult::Status(status))
}

fn with_db_down(mut record: RunRecord, down: Range<u64>) -> RunRecord {
    let gone = StateChange { at_us: down.start * S, state: State::PodGone { name: "db".into() } };
    record.changes =
        vec![pod_of("db", "db"), gone, StateChange { at_us: down.end * S, ..pod_of("db", "db") }];
    record
}

/// Returns the details of the failures, and the description of a slow deployment.
fn results(record: &RunRecord, control: &RunRecord) -> Vec<String> {
    let controls =
        Controls { redeploy: Some(ControlResult::new(&rules(), control)), ..Controls::default() };
    let decision = decide(&rules(), record, &controls).unwrap();
    decision.checks.into_iter().map(|it| it.detail).chain(decision.slow).collect()
}

#[test]
fn control_runs_only_after_an_error_or_a_long_wait() {
    let needs = |record| decide(&rules(), &record, &Controls::default()).err();
    assert_eq!(needs(status(2..5, 500)), None);
    assert_eq!(needs(status(12..15, 429)), None);
    assert_eq!(needs(status(12..13, 500)), Some(Control::Redeploy));

    let mut waits = status(0..0, 200);
    waits.requests[12].latency_us = 8 * S;
    assert_eq!(results(&waits, &status(0..0, 200)), ["down for 8.0 s, but 0.0 s in a redeploy"]);
    assert_eq!(needs(waits), Some(Control::Redeploy));
}

#[test]
fn outage_of_the_control_excuses_only_outages() {
    let control = status(11..12, 503);
    assert_eq!(results(&deployed(11..13, REFUSED), &control), [""; 0]);
    assert_eq!(
        results(&deployed(11..20, REFUSED), &control),
        ["down for 9.0 s, but 1.0 s in a redeploy"]
    );
    assert_eq!(
        results(&status(11..13, 500), &control),
        ["load fails 2 times (500), but not in a redeploy"]
    );
    let without_errors = results(&deployed(11..12, REFUSED), &status(0..0, 200));
    assert_eq!(without_errors, ["load fails once (refused), but not in a redeploy"]);
}

#[test]
fn status_of_the_control_is_excused_only_while_a_service_is_down() {
    let control = with_db_down(status(11..15, 500), 11..15);
    assert_eq!(results(&with_db_down(status(12..18, 500), 12..17), &control), [""; 0]);
    let late = results(&with_db_down(status(25..26, 500), 12..17), &control);
    assert_eq!(late, ["load fails once (500), later than in a redeploy"]);
}

#[test]
fn rejected_response_with_a_successful_status_is_an_error() {
    let mut record = status(0..0, 200);
    record.requests[12].effect = Some(Outcome::Indeterminate);
    let expected = "load fails once (unexpected response), but not in a redeploy";
    assert_eq!(results(&record, &status(0..0, 200)), [expected]);
}

#[test]
fn ignored_status_and_error_after_another_fault_count_only_as_a_lasting_rejection() {
    let count = |record: RunRecord| results(&record, &status(0..0, 200)).len();
    assert_eq!([count(status(12..30, 409)), count(status(12..40, 409))], [0, 1]);

    let with_fault = |mut record: RunRecord| {
        record.events.extend([fault(11), event_at(12, Event::Healed(String::new()))]);
        count(record)
    };
    assert_eq!(
        [status(12..30, 404), status(12..40, 500), status(12..40, 404)].map(with_fault),
        [0, 0, 1]
    );
}

#[test]
fn switch_of_protocols_is_not_an_error() {
    let mut record = status(12..40, 101);
    record.requests.iter_mut().for_each(|it| it.effect = Some(Outcome::Ok));
    assert_eq!(decide(&rules(), &record, &Controls::default()).unwrap().checks, []);
}

#[test]
fn accepted_failure_exempts_only_the_checks_of_its_client() {
    let control = ControlResult::new(&rules(), &status(0..0, 200));
    let controls = Controls { redeploy: Some(control), ..Controls::default() };
    let mut record = status(12..40, 410);
    record.requests.push(RequestRecord { client: "other".into(), ..record.requests[39].clone() });

    let failure = decide(&rules(), &record, &controls).unwrap().checks.remove(0);
    let check = FailedCheck { what: failure.name, phase: None };
    record.summary.accept(vec![AcceptedFailure {
        check,
        file: String::new(),
        reason: String::new(),
    }]);
    let unanswered = |blames| Invariant { name: "set".into(), blames, ..Invariant::default() };
    record.summary.invariants =
        vec![unanswered(vec![40]), unanswered(vec![39]), unanswered(vec![])];

    let decision = decide(&rules(), &record, &controls).unwrap();
    assert_eq!((decision.unchecked, decision.verdict), (vec![1], Verdict::Inconclusive));
}
