//! Tests that the headline, the impact rows and the page agree on when each fault was active.

use serde_json::{Value, json};
use squall_record::ProcessAction::{Kill, Recreate, Restart, Signal};
use squall_record::{
    Event, Fault, HttpResult, KubectlVerb, ProcessSignal, RequestRecord, RunRecord, Summary,
    TimedEvent, Verdict,
};
use squall_report::perfetto;

use crate::common::{verbose_summary, written};

const S: u64 = 1_000_000;

/// Returns a passed run of 20 s with one request per second. `changes` holds the time, the pod and
/// its readiness, or `None` if it was deleted. A pod's workload is the first character of its name.
fn record(
    events: Value,
    changes: &[(u64, &str, Option<bool>)],
    failing: impl Fn(u64) -> bool,
) -> RunRecord {
    let requests = (0..20).map(|second| {
        let status = if failing(second) { 503 } else { 200 };
        RequestRecord::new("load".into(), second * S + 1, 1_000, HttpResult::Status(status))
    });
    let initial = [(0, "a-1", Some(true)), (0, "b-1", Some(true))];
    let changes = initial.iter().chain(changes).map(|(at_s, name, ready)| {
        let state = match ready {
            Some(ready) => json!({"kind": "pod", "name": name, "workload": name[..1], "status": "", "ready": ready, "restarts": 0}),
            None => json!({"kind": "pod_gone", "name": name}),
        };
        json!({"at_us": at_s * S, "state": state})
    });
    RunRecord {
        summary: Summary { verdict: Verdict::Passed, virtual_ms: 20_000, ..Summary::default() },
        requests: requests.collect(),
        events: serde_json::from_value(events).unwrap(),
        changes: serde_json::from_value(changes.collect()).unwrap(),
        ..RunRecord::default()
    }
}

fn event(at_s: u64, host: &str, event: impl Into<Event>) -> Value {
    json!(TimedEvent::new(at_s * S, host, event.into()))
}

/// Asserts that the text report contains each phrase, ignoring line breaks and padding.
fn assert_reported(record: &RunRecord, phrases: &[&str]) {
    let text = Vec::from_iter(verbose_summary(record).split_whitespace()).join(" ");
    for phrase in phrases {
        assert!(text.contains(phrase), "{phrase}: {text}");
    }
}

fn intervals_s(record: &RunRecord) -> Vec<(u64, Option<u64>)> {
    let intervals = record.fault_intervals();
    intervals.iter().map(|one| (one.from_us / S, one.to_us.map(|us| us / S))).collect()
}

#[test]
fn overlapping_outages_share_their_failures() {
    let events = json!([event(4, "b", Kill), event(8, "a", Kill)]);
    let record = record(events, &[(4, "b-1", Some(false)), (8, "a-1", Some(false))], |s| s >= 8);
    assert_reported(
        &record,
        &["b killed 75% of the requests fail", "a killed 100% of the requests fail"],
    );
}

#[test]
fn power_loss_that_lasts_to_the_end_has_all_its_failures() {
    let events =
        json!([{"at_us": 10 * S, "host": "a", "event": Event::from(Fault::PowerOff), "begins": 1}]);
    let record = record(events, &[], |s| s >= 10);
    assert_eq!(intervals_s(&record), [(10, None)]);
    assert_reported(&record, &["a power lost 100% of the requests fail"]);
}

#[test]
fn recreate_has_the_failures_until_its_program_has_started() {
    let changes = [(5, "a-1", Some(false)), (6, "a-1", Some(true))];
    let record = record(json!([event(5, "a", Recreate)]), &changes, |s| (5..10).contains(&s));
    assert_eq!(intervals_s(&record), [(5, Some(6))]);
    assert_reported(&record, &["a recreated 5 requests fail, the last one 4.00 s later"]);
}

#[test]
fn signal_is_an_instant() {
    let record =
        record(json!([event(5, "a", Signal(ProcessSignal::parse("HUP").unwrap()))]), &[], |s| {
            s == 5 || s == 15
        });
    assert_eq!(intervals_s(&record), [(5, Some(5))]);
    assert_reported(&record, &["a received SIGHUP 1 request fails"]);
}

#[test]
fn deleted_pod_is_down_until_its_replacement_is_ready() {
    let changes = [
        (5, "a-1", Some(false)),
        (5, "a-2", Some(false)),
        (6, "a-1", None),
        (9, "a-2", Some(true)),
    ];
    let record = record(json!([event(5, "a-1", KubectlVerb::DeletePod)]), &changes, |_| false);
    assert_eq!(intervals_s(&record), [(5, Some(9))]);
}

#[test]
fn restart_of_a_killed_container_ends_its_outage() {
    let events = json!([event(2, "a", Kill), event(5, "a", Restart)]);
    let record =
        record(events, &[(2, "a-1", Some(false)), (6, "a-1", Some(true))], |s| (2..6).contains(&s));
    assert_eq!(intervals_s(&record), [(2, Some(6))]);
    assert_reported(&record, &["without a 100% of the requests fail, recovered 1.00 s after"]);
}

#[test]
fn faults_are_grouped_and_healed_by_id() {
    let fault = Event::from(Fault::Command("stress".to_owned()));
    let events = json!([
        {"at_us": 6 * S, "host": "a", "event": fault, "begins": 1},
        {"at_us": 6 * S, "host": "b", "event": fault, "begins": 1},
        {"at_us": 7 * S, "host": "a", "event": fault, "begins": 2},
        {"at_us": 8 * S, "host": "network", "event": fault, "begins": 3},
        {"at_us": 10 * S, "host": "a", "event": {"healed": "healed"}, "ends": [1]},
        {"at_us": 11 * S, "host": "network", "event": {"healed": "healed"}},
        {"at_us": 12 * S, "host": "network", "event": {"healed": "healed"}, "ends": [2, 3]},
    ]);
    let record = record(events, &[], |_| false);
    assert_eq!(intervals_s(&record), [(6, Some(10)), (7, Some(12)), (8, Some(12))]);
    assert_eq!(record.fault_intervals()[0].host_list(), "a, b");
}

#[test]
fn kill_lasts_until_its_target_is_ready_again() {
    let changes = [(0, "ax-2", Some(true)), (6, "ax-2", Some(false)), (9, "ax-2", Some(true))];
    // Targets: the pod, its workload, its replica number, another pod, and a name without pods.
    for (host, to_s) in [("ax-2", 9), ("a", 9), ("a-2", 9), ("a-1", 6), ("network", 6)] {
        let record = record(json!([event(6, host, Kill)]), &changes, |_| false);
        assert_eq!(intervals_s(&record), [(6, Some(to_s))], "{host}");
    }
}

#[test]
fn perfetto_state_slices_are_sorted_by_pod_and_end_at_deletion() {
    let changes = [(5, "a-2", Some(false)), (6, "a-1", None), (9, "a-2", Some(true))];
    let trace = written(|out| perfetto::write(out, &record(json!([]), &changes, |_| false)));
    let trace: Value = serde_json::from_str(&trace).unwrap();
    let events = trace["traceEvents"].as_array().unwrap();
    let slices = events.iter().filter(|event| event["cat"] == "state").map(|slice| {
        let mut lanes = events.iter().filter(|event| event["name"] == "process_name");
        let lane = lanes.find(|lane| lane["pid"] == slice["pid"]).unwrap();
        let [from_s, duration_s] = ["ts", "dur"].map(|key| slice[key].as_u64().unwrap() / S);
        (lane["args"]["name"].as_str().unwrap(), from_s, from_s + duration_s)
    });
    assert_eq!(
        Vec::from_iter(slices),
        [("a-1", 0, 6), ("a-2", 5, 9), ("a-2", 9, 20), ("b-1", 0, 20)]
    );
}

#[test]
fn masking_covers_the_parameters_of_a_fault() {
    use squall_record::text::EditText;

    let mut record =
        record(json!([event(1, "a", Fault::Command("hunter2".into()))]), &[], |_| false);
    record.edit_text(&|text, _| Some(text.replace("hunter2", "***")));
    assert!(!json!(record).to_string().contains("hunter2"));
}
