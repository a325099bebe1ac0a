//! Tests of the Jepsen-style history export.

use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use squall_record::{Failure, HttpResult, Outcome, RequestRecord};
use squall_report::history::{EntryKind, HistoryEntry, edn, operations, write_json_lines};

use crate::common::written;

fn history(requests: &[RequestRecord]) -> Vec<HistoryEntry<'_>> {
    operations(&requests.iter().collect::<Vec<_>>()).collect()
}

fn lines(requests: &[RequestRecord]) -> (String, String) {
    let all = Vec::from_iter(requests);
    let json = written(|out| write_json_lines(operations(&all), out));
    (json, written(|out| edn::write(operations(&all), out)))
}

/// Returns four requests: three transfers, with the outcomes ok, indeterminate and failed, and one
/// read.
fn example_requests() -> Vec<RequestRecord> {
    let ok = HttpResult::Status(200);
    let transfer = |sent_us, latency_us, outcome| RequestRecord {
        request: Some("{\"sender\":\"u1\",\"amount\":5}".into()),
        ..RequestRecord::new("transfer".into(), sent_us, latency_us, outcome)
    };
    let mut read = RequestRecord::new("accounts".into(), 50, 5, ok);
    read.body = Some("[{\"holder\":\"u1\",\"balance\":-5}]\n".into());
    vec![
        transfer(10, 15, ok),
        transfer(20, 10, HttpResult::Failure(Failure::Timeout)),
        transfer(40, 2, HttpResult::Status(503)),
        read,
    ]
}

#[test]
fn history_serializes_as_json_lines() {
    assert_eq!(
        lines(&example_requests()).0,
        r#"{"process":0,"type":"invoke","f":"transfer","value":{"sender":"u1","amount":5},"time":10000,"index":0}
{"process":1,"type":"invoke","f":"transfer","value":{"sender":"u1","amount":5},"time":20000,"index":1}
{"process":0,"type":"ok","f":"transfer","value":{"sender":"u1","amount":5},"time":25000,"index":2}
{"process":1,"type":"info","f":"transfer","value":{"sender":"u1","amount":5},"time":30000,"index":3,"error":"timeout"}
{"process":0,"type":"invoke","f":"transfer","value":{"sender":"u1","amount":5},"time":40000,"index":4}
{"process":0,"type":"fail","f":"transfer","value":{"sender":"u1","amount":5},"time":42000,"index":5,"error":"status 503"}
{"process":0,"type":"invoke","f":"accounts","value":null,"time":50000,"index":6}
{"process":0,"type":"ok","f":"accounts","value":[{"holder":"u1","balance":-5}],"time":55000,"index":7}
"#
    );
}

#[test]
fn history_serializes_as_edn() {
    let edn_text = lines(&example_requests()).1;
    let lines: Vec<&str> = edn_text.lines().collect();
    assert_eq!(
        lines[3],
        r#"{:process 1, :type :info, :f :transfer, :value {"sender" "u1", "amount" 5}, :time 30000, :index 3, :error "timeout"}"#
    );
    assert_eq!(
        lines[7],
        r#"{:process 0, :type :ok, :f :accounts, :value [{"holder" "u1", "balance" -5}], :time 55000, :index 7}"#
    );
    assert!(lines[6].contains(":value nil,"), "{}", lines[6]);
}

#[test]
fn json_values_convert_to_edn() {
    let value = |text: &str| {
        let mut one = RequestRecord::new("a b".into(), 1, 1, HttpResult::Status(200));
        one.request = Some(text.into());
        let edn_text = lines(&[one]).1;
        let line = edn_text.lines().next().unwrap().to_owned();
        let rest = line.strip_prefix("{:process 0, :type :invoke, :f \"a b\", :value ").unwrap();
        rest.strip_suffix(", :time 1000, :index 0}").unwrap().to_owned()
    };
    for (json, edn_text) in [
        ("true", "true"),
        ("null", "nil"),
        ("[]", "[]"),
        ("{}", "{}"),
        (r#"{"a":[1,2.5,-3e300],"b":{"c d":null}}"#, r#"{"a" [1 2.5 -3e+300], "b" {"c d" nil}}"#),
        ("18446744073709551615", "18446744073709551615N"),
        ("-9223372036854775808", "-9223372036854775808"),
        // Invalid JSON becomes a string.
        ("/x/3", r#""/x/3""#),
        ("say \"\\\"\n\t\r\u{1}\u{7f}é", r#""say \"\\\"\n\t\r\u0001\u007fé""#),
    ] {
        assert_eq!(value(json), edn_text, "{json}");
    }
}

#[test]
fn extracted_value_is_used_if_body_is_not_recorded() {
    let mut read = RequestRecord::new("count".into(), 0, 1, HttpResult::Status(200));
    read.value = Some(7);
    assert_eq!(history(&[read.clone()])[1].value, 7);
    read.body = Some("{\"n\":8}".into());
    assert_eq!(history(&[read])[1].value["n"], 8);
}

/// If a request is sent in the same microsecond in which another completes, the history must not
/// order the two.
#[test]
fn operations_in_same_microsecond_are_concurrent() {
    let ok = HttpResult::Status(200);
    let requests =
        [RequestRecord::new("a".into(), 0, 10, ok), RequestRecord::new("b".into(), 10, 0, ok)];
    let order: Vec<_> =
        history(&requests).iter().map(|one| (one.f, one.kind, one.process)).collect();
    assert_eq!(
        order,
        [
            ("a", EntryKind::Invoke, 0),
            ("b", EntryKind::Invoke, 1),
            ("a", EntryKind::Ok, 0),
            ("b", EntryKind::Ok, 1)
        ]
    );
}

fn requests() -> impl Strategy<Value = Vec<RequestRecord>> {
    let outcome = prop_oneof![
        (100..=599_u16).prop_map(HttpResult::Status),
        Just(HttpResult::Status(200)),
        Just(HttpResult::Failure(Failure::Timeout)),
        Just(HttpResult::Failure(Failure::Overload)),
    ];
    let one = (0..30_u64, 0..9_u64, outcome, option::of("\\PC{0,8}"));
    vec(one, 0..40).prop_map(|all| {
        let mut requests: Vec<RequestRecord> = all
            .into_iter()
            .map(|(sent_us, latency_us, outcome, request)| RequestRecord {
                request: request.map(Into::into),
                ..RequestRecord::new("load".into(), sent_us, latency_us, outcome)
            })
            .collect();
        requests.sort_by_key(|one| one.sent_us);
        requests
    })
}

proptest! {
    #[test]
    fn process_id_has_one_open_operation_and_is_not_reused_after_an_unknown_outcome(requests in requests()) {
        let history = history(&requests);
        prop_assert_eq!(history.len(), requests.len() * 2);
        let mut open: BTreeMap<usize, u64> = BTreeMap::new();
        let mut retired = BTreeSet::new();
        let mut ended = BTreeMap::new();
        for (at, operation) in history.iter().enumerate() {
            prop_assert_eq!(operation.index, at);
            prop_assert!(at == 0 || history[at - 1].time_ns <= operation.time_ns);
            let process = operation.process;
            if operation.kind == EntryKind::Invoke {
                prop_assert!(!retired.contains(&process), "process {} was reused after `info`", process);
                // An invocation takes the lowest free process number.
                for lower in 0..process {
                    prop_assert!(open.contains_key(&lower) || retired.contains(&lower));
                }
                prop_assert!(open.insert(process, operation.time_ns).is_none());
                prop_assert!(operation.error.is_none());
            } else {
                prop_assert!(open.remove(&process).is_some(), "process {} has no open invocation", process);
                if operation.kind == EntryKind::Info {
                    retired.insert(process);
                }
                prop_assert_eq!(operation.error.is_none(), operation.kind == EntryKind::Ok);
                *ended.entry(operation.kind.as_str()).or_insert(0) += 1;
            }
        }
        prop_assert!(open.is_empty());
        for (kind, outcome) in [("ok", Outcome::Ok), ("fail", Outcome::Failed), ("info", Outcome::Indeterminate)] {
            let count = requests.iter().filter(|one| one.classify() == outcome).count();
            prop_assert_eq!(ended.get(kind).copied().unwrap_or(0), count);
        }
    }

    #[test]
    fn each_entry_is_one_line(requests in requests()) {
        let (json, edn_text) = lines(&requests);
        for line in json.lines() {
            prop_assert!(serde_json::from_str::<serde_json::Value>(line).is_ok(), "{}", line);
        }
        prop_assert_eq!(json.lines().count(), requests.len() * 2);
        prop_assert_eq!(edn_text.lines().count(), requests.len() * 2);
    }
}
