//! Tests of history selection, and of the handling of unreliable timestamps.

use serde_json::{Value, json};
use squall_record::PlatformKind;
use squall_yaml::{FileProblems, SingleOrMany, YamlNode, YamlValue};

use crate::fixtures::{empty, evaluate, fault, record};
use crate::prelude::*;
use crate::{Invariant, InvariantRegistry, LockInvariant, SetInvariant};

fn strict_set() -> SetInvariant {
    SetInvariant { lag: Some(Duration::ZERO.into()), ..SetInvariant::default() }
}

/// Returns a record of consecutive operations, given as `(container, f, value)`.
fn reported(operations: &[(&str, &str, Value)]) -> RunRecord {
    let requests = operations.iter().zip(0..).map(|((container, f, value), at_s)| {
        let operation = json!({
            "source": container, "process": "0", "f": f, "output": value, "outcome": "ok",
            "invoked_us": at_s * 1_000_000, "invoke_index": 2 * at_s, "complete_index": 2 * at_s + 1,
        });
        let operation = Some(serde_json::from_value(operation).unwrap());
        let outcome = HttpResult::Reported(Outcome::Ok);
        RequestRecord { operation, outcome, ..empty(at_s, container) }
    });
    record(requests.collect())
}

#[test]
fn selects_operations_by_container_and_function() {
    let run =
        reported(&[("a1", "add", json!(1)), ("b", "add", json!(2)), ("a2", "read", json!([1]))]);
    let all = evaluate(&strict_set(), &run);
    assert_eq!((all.passed, all.blames, all.metrics["lost"]), (Some(false), vec![1, 2], 1));
    let of = SingleOrMany(vec!["a*".to_owned()]);
    assert_eq!(evaluate(&SetInvariant { of, ..strict_set() }, &run).passed, Some(true));
    let none = evaluate(&LockInvariant::default(), &run);
    let detail =
        "no successful operation has the `f` acquire or release; the history has: add, read";
    assert_eq!((none.passed, none.detail.as_str()), (None, detail));
}

#[test]
fn set_with_truncated_reads_reports_a_loss_only_if_it_has_no_other_anomaly() {
    let set = SetInvariant { allow_truncated_reads: true, ..strict_set() };
    let with_last_read = |read: Value| {
        let adds = [1, 2, 3].map(|value| ("a", "add", json!(value)));
        let reads = [json!([1, 2, 3]), read].map(|value| ("a", "read", value));
        evaluate(&set, &reported(&[&adds[..], &reads].concat()))
    };

    let lost = with_last_read(json!([3]));
    assert_eq!(
        ["lost", "writes", "longest_read", "last_read"].map(|it| lost.metrics[it]),
        [2, 3, 3, 1]
    );

    let duplicated = with_last_read(json!([3, 3]));
    assert_eq!(Vec::from_iter(duplicated.anomalies.iter().map(|it| &*it.class)), ["duplicated"]);
}

#[test]
fn sample_has_the_first_and_last_lost_write_between_faults() {
    let mut operations = Vec::from_iter((0..6).map(|value| ("a", "add", json!(value))));
    operations.push(("a", "read", json!([5])));
    let mut run = reported(&operations);
    run.events.push(fault(3));
    let anomalies = evaluate(&strict_set(), &run).anomalies;
    assert_eq!(anomalies[0].to_string(), "5 acknowledged writes were lost");
    assert_eq!(anomalies[0].writes, [0, 1, 2, 3, 4]);
    run.summary.invariants.push(squall_record::Invariant { anomalies, ..Default::default() });
    assert_eq!(Vec::from_iter(run.anomalous_writes().map(|(_, index)| index)), [0, 2, 3, 4]);
}

#[test]
fn empty_selection_names_the_sources_or_the_line_format() {
    let set = SetInvariant { of: SingleOrMany(vec!["test".to_owned()]), ..strict_set() };
    let detail = evaluate(&set, &reported(&[("tests", "add", json!(1))])).detail;
    assert!(detail.ends_with("they were reported by: tests"), "{detail}");
    assert!(evaluate(&set, &reported(&[])).detail.contains(r#""type":"invoke","f":"add""#));
    assert!(Invariant::from(set).checks_history());
    assert!(!Invariant::from(crate::NoServerError).checks_history());
}

#[test]
fn unknown_function_makes_a_violation_inconclusive() {
    let run =
        reported(&[("a", "add", json!(1)), ("a", "remove", json!(1)), ("a", "read", json!([]))]);
    assert_eq!(evaluate(&strict_set(), &run).passed, None);
}

#[test]
fn inconclusive_when_all_operations_precede_the_first_fault() {
    let mut run = reported(&[("a", "release", json!(0)), ("b", "acquire", json!(0))]);
    assert_eq!(evaluate(&LockInvariant::default(), &run).passed, Some(true));
    run.requests.extend(reported(&[("b", "release", json!(0))]).requests);
    run.requests[2].operation.as_mut().unwrap().invoke_index = 9;
    run.events.push(fault(5));
    assert!(evaluate(&LockInvariant::default(), &run).detail.contains("after the first fault"));
}

#[test]
fn unreliable_timestamps_make_only_timing_dependent_failures_inconclusive() {
    for (reader, read, expected) in
        [("b", json!([]), None), ("a", json!([]), Some(false)), ("b", json!([2, 2]), Some(false))]
    {
        let mut buffered = reported(&[("a", "add", json!(1)), (reader, "read", read)]);
        let mut docker = buffered.clone();
        docker.summary.platform = PlatformKind::Docker;
        assert_eq!(evaluate(&strict_set(), &docker).passed, expected);
        buffered.requests[1].latency_us = 0;
        let result = evaluate(&strict_set(), &buffered);
        assert_eq!(result.passed, expected);
        assert_eq!(result.detail.contains("flush after each line"), expected.is_none());
        docker.requests.iter_mut().for_each(|one| one.outcome = HttpResult::Status(200));
        assert_eq!(evaluate(&strict_set(), &docker).passed, Some(false));
    }
    let mut run =
        reported(&[("a", "add", json!(1)), ("a", "add", json!(2)), ("b", "read", json!([1]))]);
    run.requests[0].latency_us = 0;
    assert_eq!(evaluate(&strict_set(), &run).passed, Some(false));
}

#[test]
fn parameters_round_trip() {
    let text = "invariants: [lock, {set: {of: 'a*', lag: 2s}}, {queue: {of: [a, b], ordered: true}}, \
                {linearizable: {initial: 0}}, {bank: {total: 100}}]";
    let parse = |root: &YamlNode| {
        let registry = InvariantRegistry::default();
        let mut problems = FileProblems::new("x.yaml");
        let parsed = registry.parse(root, &mut problems).into_iter().map(|one| one.value);
        problems.finish(Some(parsed.collect::<Vec<_>>())).unwrap()
    };
    let mut root = squall_yaml::parse("x.yaml", text).unwrap();
    let invariants = parse(&root);
    let YamlValue::Map(entries) = &mut root.value else { unreachable!() };
    entries[0].1.value = YamlValue::List(invariants.iter().map(Invariant::to_yaml).collect());
    assert_eq!((invariants.len(), parse(&root)), (5, invariants));
}

#[test]
fn field_must_keep_its_value_unless_it_changes_before_the_fault() {
    let fields =
        [("price", "25"), ("stock", "9")].map(|(name, value)| (name.to_owned(), value.to_owned()));
    let invariant = crate::KeepsFieldsInvariant { fields: fields.into(), ..Default::default() };
    let with_last_read = |item: Value| {
        let first = json!([{"id": 1, "price": 25, "stock": 8}, {"id": 2, "price": 0}]);
        let mut run =
            reported(&[("a", "add", json!(1)), ("a", "read", first), ("a", "read", json!([item]))]);
        run.events.push(fault(2));
        evaluate(&invariant, &run)
    };

    assert_eq!(with_last_read(json!({"id": 1, "price": "25.00"})).passed, Some(true));
    assert_eq!(with_last_read(json!({"id": 2, "price": 0})).passed, None);
    let renamed = with_last_read(json!({"id": 1, "cents": 2500}));
    assert_eq!(renamed.detail, "1 changed: the `price` of 1 is missing, but was written as 25");
}
