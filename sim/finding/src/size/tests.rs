use serde_json::json;
use squall_record::Anomaly;

use super::*;

/// Returns a run with one write per second for 20 s, and a partition from 10.5 s to 12.5 s.
fn record(failed: &[u64]) -> RunRecord {
    let requests = (0..20).map(|second| {
        let status = if failed.contains(&second) { 500 } else { 200 };
        let outcome = squall_record::HttpResult::Status(status);
        RequestRecord::new("writer".into(), second * 1_000_000, 0, outcome)
    });
    let fault = json!({"fault": {"fault": {"link": ["cut"]}, "description": "partition"}});
    let events = json!([
        {"at_us": 10_500_000, "host": "db", "event": fault, "begins": 1},
        {"at_us": 12_500_000, "host": "db", "event": {"healed": "healed"}, "ends": [1]},
    ]);
    let events = serde_json::from_value(events).unwrap();
    RunRecord { requests: requests.collect(), events, ..RunRecord::default() }
}

fn size_ms(mut record: RunRecord, result: Invariant) -> Option<u128> {
    let check = FailedCheck { what: String::new(), phase: None };
    record.summary.invariants.push(Invariant { passed: Some(false), ..result });
    measure_size(&record, &check).0.map(|it| it.as_millis())
}

#[test]
fn size_of_a_loss_is_the_distance_of_the_farthest_write_from_the_fault() {
    for (writes, expected) in [
        (vec![10], Some(500)),
        (vec![11, 12], Some(0)),
        (vec![3], Some(7_500)),
        (vec![10, 19], Some(6_500)),
        (Vec::from_iter(0..=10), None),
    ] {
        let lost = Anomaly { kind: AnomalyKind::Lost, class: String::new(), count: 1, writes };
        let result = Invariant { anomalies: vec![lost], ..Invariant::default() };
        assert_eq!(size_ms(record(&[]), result), expected);
    }
}

#[test]
fn loss_is_not_total_if_the_earlier_writes_of_another_client_remain() {
    for (first, expected) in [(1, None), (5, Some(5_500))] {
        let mut record = record(&[]);
        record.requests[..first].iter_mut().for_each(|it| it.client = "other".into());
        let writes = Vec::from_iter(first..=10);
        let lost = Anomaly { kind: AnomalyKind::Lost, class: String::new(), count: 1, writes };
        assert_eq!(
            size_ms(record, Invariant { anomalies: vec![lost], ..Invariant::default() }),
            expected
        );
    }
}

#[test]
fn low_counter_has_lost_the_last_increments_before_the_fault() {
    for (value, expected) in [(18, Some(500)), (14, Some(4_500)), (8, None)] {
        let mut record = record(&[]);
        for (index, request) in record.requests.iter_mut().enumerate() {
            let (f, output) = if index == 19 { ("read", value) } else { ("add", 1) };
            let operation = json!({"source": "a", "process": "0", "f": f, "output": output, "outcome": "ok", "invoked_us": 0, "invoke_index": 0});
            request.operation = serde_json::from_value(operation).unwrap();
        }
        let low =
            Anomaly { kind: AnomalyKind::LowRead, class: String::new(), count: 1, writes: vec![] };
        let result = Invariant { anomalies: vec![low], blames: vec![19], ..Invariant::default() };
        assert_eq!(size_ms(record, result), expected);
    }
}

#[test]
fn size_of_an_outage_is_the_time_until_the_last_error() {
    let blaming = |blames| Invariant { blames, ..Invariant::default() };
    assert_eq!(size_ms(record(&[11, 12, 17]), blaming(vec![11])), Some(4_500));
    assert_eq!(size_ms(record(&[11, 12, 17]), blaming(vec![])), None);
    let without_faults = RunRecord { events: Vec::new(), ..record(&[11]) };
    assert_eq!(size_ms(without_faults, blaming(vec![11])), None);
}

#[test]
fn acceptance_covers_twice_the_size_except_for_a_total_loss() {
    let saved = |ms| Some(FailureSize(Some(Duration::from_millis(ms))));
    for (reach_ms, is_total, saved, expected) in [
        (2_000, false, None, true),
        (2_100, false, saved(700), false),
        (10_000, false, saved(5_000), true),
        (10_100, false, saved(5_000), false),
        (3_700, true, saved(2_000), false),
        (3_700, true, saved(3_700), true),
        (99_000, true, Some(FailureSize(None)), true),
    ] {
        let size = Size { reach: Duration::from_millis(reach_ms), is_total };
        assert_eq!(size.is_within(saved), expected, "{reach_ms} {saved:?}");
    }
}
