//! End-to-end tests of `squall report --history`.

use crate::common::{
    assert_contains, directory, directory_with, err, expect_error, expect_status, out, write,
};

const RECORD: &str = r#"{"summary": {"scenario": "demo", "seed": 7, "verdict": "passed", "virtual_ms": 1, "wall_ms": 1,
    "events": 1, "trace_hash": "", "invariants": [], "phases": []},
"requests": [
    {"client": "load", "sent_us": 1, "latency_us": 5, "outcome": {"status": 200}, "request": "{\"n\":3}"},
    {"client": "other", "sent_us": 2, "latency_us": 5, "outcome": {"failure": "refused"}},
    {"client": "third", "sent_us": 3, "latency_us": 1, "outcome": {"status": 500}}],
"events": [], "log": {"lines": [], "dropped": 0}}"#;

#[test]
fn history_is_filtered_by_client() {
    let directory = directory_with("history", &[("run.json", RECORD)]);
    let all = expect_status(&directory, "report run.json --history jsonl", 0);
    assert_eq!(out(&all).lines().count(), 6);
    let line = "report run.json --history jsonl --client load --client other";
    let two = expect_status(&directory, line, 0);
    assert_eq!(
        out(&two),
        r#"{"process":0,"type":"invoke","f":"load","value":{"n":3},"time":1000,"index":0}
{"process":1,"type":"invoke","f":"other","value":null,"time":2000,"index":1}
{"process":0,"type":"ok","f":"load","value":{"n":3},"time":6000,"index":2}
{"process":1,"type":"fail","f":"other","value":null,"time":7000,"index":3,"error":"refused"}
"#
    );
    let third = expect_status(&directory, "report run.json --client third --history edn", 0);
    assert_eq!(
        out(&third),
        "{:process 0, :type :invoke, :f :third, :value nil, :time 3000, :index 0}\n\
         {:process 0, :type :info, :f :third, :value nil, :time 4000, :index 1, :error \"status 500\"}\n"
    );
}

#[test]
fn history_rejects_unknown_client() {
    let directory = directory_with("history-bad", &[("run.json", RECORD)]);
    let wanted = "no requests from client `laod`; the record has: load, other, third";
    expect_error(&directory, "report run.json --history jsonl --client laod", &[wanted]);
    let parts = ["absent.json: cannot read the record"];
    expect_error(&directory, "report absent.json --history jsonl", &parts);
}

#[test]
fn history_of_a_run_without_requests_is_inconclusive() {
    let directory = directory("history-empty");
    let mut record: serde_json::Value = serde_json::from_str(RECORD).unwrap();
    record["requests"] = serde_json::json!([]);
    write(&directory, "run.json", &record.to_string());
    for format in ["jsonl", "text"] {
        let output = expect_status(&directory, &format!("report run.json --history {format}"), 2);
        assert_contains(&err(&output), &["the record has no requests"]);
    }
}

#[test]
fn history_renders_text_and_svg_diagrams() {
    let directory = directory_with("history-drawn", &[("run.json", RECORD)]);
    let text = out(&expect_status(&directory, "report run.json --history text --client load", 0));
    assert!(text.starts_with("no failed check lists a request"), "{text}");
    assert!(text.contains("\nload  ") && !text.contains("\nother"), "{text}");
    let svg = out(&expect_status(&directory, "report run.json --history svg --around 1s", 0));
    assert!(svg.starts_with("<svg ") && svg.ends_with("</svg>\n"), "{svg}");
    let parts = ["this format is not a diagram"];
    expect_error(&directory, "report run.json --history edn --around 1s", &parts);
}
