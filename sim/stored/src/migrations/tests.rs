use serde_json::{Value, json};

use super::*;
use crate::{ReadError, SweepLine, migrate_finding, read_record, read_sweep_line};

fn migrated(text: &str) -> String {
    let mut root = squall_yaml::parse("f", text).unwrap();
    migrate_finding(&mut root, text).unwrap();
    squall_yaml::text(&root)
}

fn record(changes: Value) -> Vec<u8> {
    let mut record = json!(squall_record::RunRecord::default());
    record.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    record.to_string().into_bytes()
}

#[test]
fn experiment_keeps_its_label_and_its_line() {
    for (latency_max_us, recovery_us, errors, is_slow, description) in [
        (5_127_973, 0, 0, true, json!("requests wait up to 5.1 s")),
        (6_000_000, 12_000_000, 3, true, json!("requests fail until 12.0 s after the fault ends")),
        (100, 700_000, 3, false, json!("requests fail until 0.7 s after the fault ends")),
        (100, 0, 3, false, json!("requests fail only during the fault")),
        (100, 0, 0, false, Value::Null),
    ] {
        let mut experiment =
            json!({"latency_max_us": latency_max_us, "recovery_us": recovery_us, "errors": errors});
        experiment_1(&mut experiment);
        assert_eq!(experiment["recovers_slowly"], is_slow);
        assert_eq!(experiment["description"], description);
    }
}

#[test]
fn text_of_a_value_trace_is_divided() {
    let why = "db loses data\n  0.930 s  acknowledged\n  2.928 s  db recreated\nhidden by TLS\nhelp: add a volume";
    let mut value =
        json!({"trace": {"why": why, "faults": [{"what": "recreated", "from_us": 2_928_400}]}});
    value_trace_1(&mut value);
    assert_eq!(value["cause"]["text"], "db loses data");
    assert_eq!(value["evidence"], json!([[930_000, "acknowledged"]]));
    assert_eq!(value["period_us"], json!({"start": 930_000, "end": 2_929_000}));
    assert_eq!([&value["notes"][0], &value["help"]], ["hidden by TLS", "add a volume"]);

    let once = value.clone();
    value_trace_1(&mut value);
    assert_eq!(value, once);
}

#[test]
fn finding_gets_its_options_from_its_comment() {
    let command = "squall run ./a/c.yaml -f a/c.yaml -f a/prod.yaml --profile p --use db=real --request 'curl -d x' --seed 1";
    let rest = "finding: {source: c.yaml}\nsystem: {use: {db: real, real: stub}}\n";
    let expected = "finding: {source: c.yaml, failed: 1, passed: 0, gaps: ['*'], options: [--file prod.yaml, --profile p], \
         measured_with: [--request curl -d x, --use db=installed], format: 1000}\nsystem: {use: {db: installed, real: stub}}\n";
    let expected = expected.replace("1000", &FORMAT.to_string());
    assert_eq!(migrated(&format!("# Written by: {command}\r\n{rest}")), migrated(&expected));
    assert!(!migrated(&format!("# Written by: cargo test -p a\n{rest}")).contains("measured_with"));
    assert!(migrated("system: {use: {db: real}}\n").contains("db: real"));
}

#[test]
fn scenario_has_the_text_of_each_format() {
    let text =
        |rate| format!("network: {{rate: {rate}}}\n\nlinks:\n  - {{target: a, rate: {rate}}}\n");
    let texts = crate::scenario_texts(text("1mbit"));
    assert_eq!([&texts[0], &texts[1]], [&text("1mbit"), &migrated(&text("{rate: 1mbit}"))]);
    let alias = crate::scenario_texts(text("1mbit") + "system: {use: {db: installed}}\n");
    assert_eq!(alias.iter().filter(|it| it.contains("db: real")).count(), 2);
    assert_eq!(crate::scenario_texts("scenario: a\n".to_owned()).len(), 1);
}

#[test]
fn alias_in_recorded_options_is_replaced() {
    let replay =
        json!({"program": "squall", "file": "f", "seed": 1, "use": ["db=real", "real=stub"]});
    let origin = read_record(&record(json!({"origin": {"replay": replay}}))).unwrap().origin;
    assert_eq!(origin.replay.unwrap().selection.implementations, ["db=installed", "real=stub"]);

    let line =
        r#"{"scenario":"s","file":"f","seed":1,"use":["db=real"],"verdict":"passed","wall_ms":1}"#;
    let Ok(SweepLine::Run(run)) = read_sweep_line(line) else { panic!("not a run") };
    assert_eq!(run.selection.implementations, ["db=installed"]);
}

#[test]
fn newer_and_too_old_files_are_rejected_whatever_they_contain() {
    let newer = FORMAT + 1;
    for changes in [json!({"format": newer}), json!({"format": newer, "requests": "columns"})] {
        assert!(matches!(read_record(&record(changes)), Err(ReadError::Newer(_))));
    }
    let line = read_sweep_line(&json!({"format": newer}).to_string());
    assert!(matches!(line, Err(ReadError::Newer(_))));
    let mut root = squall_yaml::parse("f", &format!("finding: {{format: {newer}}}")).unwrap();
    assert!(matches!(migrate_finding(&mut root, ""), Err(ReadError::Newer(_))));

    let origin = json!({"origin": {"build": {"squall": "0.1.0 (abc)"}}});
    assert!(matches!(read_record(&record(origin)), Err(ReadError::TooOld)));
    let line = json!({"summary": {"fingerprints": {"f": {"Squall version": "0.1.0"}}}});
    assert!(matches!(read_sweep_line(&line.to_string()), Err(ReadError::TooOld)));
}

#[test]
fn values_of_the_wrong_type_are_errors() {
    for wrong in
        [json!(1), json!("a"), json!([1, "a", [], {"trace": 1}]), json!({"experiments": [1]})]
    {
        for key in ["summary", "events", "value_traces"] {
            let result = read_record(&record(json!({key: wrong})));
            assert!(matches!(result, Err(ReadError::Invalid(_))), "{key}: {wrong}");
        }
        assert!(read_sweep_line(&wrong.to_string()).is_err());
    }
}
