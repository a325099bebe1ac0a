//! Tests of properties and of faults without effect in a sweep's result, using `squall sweep --merge`.

use std::time::Duration;

use serde_json::{Value, json};
use squall_record::sweep::{SweepEnding, SweepOutcome, SweepSummary, SweepTally};
use squall_sweep::ChildRunResult;
use squall_testbed::child::ChildOutcome;

use crate::common::{self, out, squall, write};

/// Returns a run in which `failover` is satisfied or unmet, and `paid` passes or fails.
fn run(seed: u64, has_failover: bool, is_paid: bool, has_effect: bool) -> SweepOutcome {
    let property = |name: &str, kind: &str, passed: bool| json!({"name": name, "passed": passed, "detail": "", "property": {"kind": kind}});
    let mut invariants = vec![
        json!({"name": "not-a-property", "passed": true, "detail": ""}),
        property("no-crash", "default", true),
        property("paid", "always", is_paid),
    ];
    invariants.extend(has_failover.then(|| property("failover", "sometimes", true)));
    let unmet =
        json!({"name": "failover", "kind": "sometimes", "location": "a.py:3", "detail": ""});
    let summary = json!({
        "scenario": "s", "seed": seed, "verdict": if is_paid { "passed" } else { "failed" },
        "virtual_ms": 1, "wall_ms": 1, "events": 1, "trace_hash": "", "phases": [],
        "invariants": invariants, "unmet": Vec::from_iter((!has_failover).then_some(unmet)),
        "faults_had_no_effect": !has_effect,
    });
    let ended =
        ChildOutcome::Value(ChildRunResult::Completed(serde_json::from_value(summary).unwrap()));
    squall_sweep::outcome("s", "s.yaml", seed, &ended, Duration::ZERO)
}

fn summarize(runs: &[SweepOutcome], shard: &str, ended: SweepEnding) -> SweepSummary {
    let mut tally = SweepTally::default();
    runs.iter().for_each(|one| tally.add(one));
    tally.summary(shard.to_owned(), runs.len() as u64, ended, 0)
}

/// Merges one shard per run. Returns the exit status, the text and the JSON summary.
fn merge(name: &str, runs: &[SweepOutcome]) -> (Option<i32>, String, Value) {
    let directory = common::directory(&format!("sweep-properties-{name}"));
    let mut lines = String::new();
    for (index, one) in runs.iter().enumerate() {
        let shard = format!("{index}/{}", runs.len());
        let summary = summarize(std::slice::from_ref(one), &shard, SweepEnding::Complete);
        lines += &format!("{}\n{}\n", json!(one), json!({"summary": summary}));
    }
    write(&directory, "all.jsonl", &lines);
    let text = squall(&directory, &["sweep", "--merge", "all.jsonl"]);
    let json = out(&squall(&directory, &["sweep", "--merge", "all.jsonl", "--format", "json"]));
    (
        text.status.code(),
        out(&text),
        serde_json::from_str::<Value>(&json).unwrap()["summary"].take(),
    )
}

#[test]
fn sweep_lists_failing_properties_first_with_a_command_to_replay_each() {
    let runs = [(3, true, false), (2, false, false), (1, true, true), (0, false, true)];
    let (status, text, json) = merge("listed", &runs.map(|(seed, a, b)| run(seed, a, b, true)));
    assert_eq!(status, Some(1), "{text}");
    let rows: Vec<String> =
        text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect();
    let expected = ["paid always 50% 50% - 0 2", "failover sometimes 50% - 50% 1 -"];
    assert!(rows.windows(2).any(|pair| pair == expected), "{text}");
    let names =
        Vec::from_iter(json["properties"].as_array().unwrap().iter().map(|one| &one["name"]));
    assert_eq!(names, ["paid", "failover", "no-crash"]);
    let replay = json["properties"][0]["failing"]["replay"].as_str().unwrap();
    assert!(replay.ends_with("run s.yaml --seed 2"), "{replay}");
}

#[test]
fn property_that_no_run_satisfied_makes_the_sweep_inconclusive() {
    let unmet = [run(0, false, true, true), run(1, false, true, true)];
    let (status, text, _) = merge("unmet", &unmet);
    assert_eq!(status, Some(2), "{text}");
    assert!(text.contains("never satisfied") && text.contains("a.py:3"), "{text}");
    assert_eq!(merge("met", &[unmet[0].clone(), run(1, true, true, true)]).0, Some(0));
    // Another scenario's property with the same name does not count.
    let other = SweepOutcome { file: "other.yaml".to_owned(), ..run(1, true, true, true) };
    assert_eq!(merge("other", &[unmet[0].clone(), other]).0, Some(2));

    let has_gap = |shard, ended| summarize(&unmet, shard, ended).coverage_gap().is_some();
    assert!(has_gap("0/1", SweepEnding::Time));
    assert!(!has_gap("0/2", SweepEnding::Complete) && !has_gap("0/1", SweepEnding::Failure));
}

#[test]
fn run_whose_faults_had_no_effect_is_not_counted_as_passed() {
    let (status, text, json) =
        merge("some", &[run(0, true, true, false), run(1, true, true, true)]);
    assert_eq!((status, &json["passed"], &json["no_effect"]), (Some(0), &json!(1), &json!(1)));
    assert!(text.contains("fewer than 95.0 % fail"), "the interval is for one run: {text}");
    assert_eq!(merge("none", &[run(0, true, true, false)]).0, Some(2));
    assert_eq!(merge("failed", &[run(0, true, false, false)]).0, Some(1));
}
