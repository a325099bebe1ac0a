use super::*;
use crate::{Anomaly, AnomalyKind};

fn failed(name: &str, symptom: Symptom) -> Invariant {
    let name = name.to_owned();
    let symptom = Some(symptom);
    Invariant { name, passed: Some(false), symptom, ..Invariant::default() }
}

#[test]
fn signatures_are_distinct_ranked_and_have_stable_names() {
    let message = |text: &str| Symptom { message: text.to_owned(), ..Symptom::default() };
    let lost =
        Anomaly { kind: AnomalyKind::Lost, class: "lost".to_owned(), count: 2, writes: vec![] };
    let invariants = vec![
        failed("test a::test_login", Symptom { is_during_fault: true, ..message("got 500") }),
        failed("test a::test_refund", message("order 17 refunded twice")),
        failed("test a::test_refund", message("order 4 refunded twice")),
        Invariant { anomalies: vec![lost], ..failed("set", Symptom::default()) },
        failed("pytest exits with 0", Symptom { has_failed_tests: true, ..message("2") }),
    ];
    let all = Signature::all(&Summary { invariants, ..Summary::default() });
    let texts = [
        "set: lost",
        "test a::test_refund: order * refunded twice",
        "test a::test_login: got * (during a fault)",
    ];
    assert_eq!(Vec::from_iter(all.iter().map(Signature::to_string)), texts);
    assert_eq!(all[1].short_name(), "test_refund-20d8b9fa");
    let outside = Signature { is_during_fault: false, ..all[2].clone() };
    assert!(outside.preserves(&all[2]) && !all[2].preserves(&outside));
}

fn signature(check: &str, class: &str, pattern: &str) -> Signature {
    let check = FailedCheck { what: check.to_owned(), phase: None };
    Signature { class: class.to_owned(), pattern: pattern.to_owned(), ..check.into() }
}

#[test]
fn saved_text_matches_and_covers_failures() {
    let exit = |pattern| signature("no-crash", "status 1", pattern);
    // The saved text, the failure, and whether the text matches and covers it.
    for (text, failure, expected) in [
        ("no-crash: status 1: got *", exit("got *"), [true, true]),
        ("no-crash: status 1: got *", exit("got None"), [true, true]),
        ("no-crash: status 1: got None", exit("got *"), [true, false]),
        ("no-crash: status 1: got None", exit("got nothing"), [false, false]),
        ("no-crash", exit("got *"), [true, true]),
        ("no-crash: status 1", exit("got *"), [true, false]),
        ("no-crash: status 1: an old line", exit(""), [true, false]),
        ("no-crash: status 2", exit(""), [false, false]),
        ("no-crash: status *", exit(""), [false, false]),
        ("no-crash: status 1 (during a fault)", exit(""), [false, false]),
        ("set: lost", signature("set", "duplicated", ""), [false, false]),
        ("set", signature("settle", "", ""), [false, false]),
        ("bank", signature("bank: is open", "", ""), [false, false]),
        ("bank: is open", signature("bank: is open", "", "no"), [true, true]),
    ] {
        let saved = Signature::parse(text);
        assert_eq!([saved.matches(&failure), saved.covers(&failure)], expected, "{text}");
        assert_eq!(failure.matches(&saved), expected[0], "{text}");
    }
    assert!(!exit("").preserves(&exit("got *")));
}

#[test]
fn parsed_signature_has_the_same_text_and_covers_the_original() {
    let parts = ["", "a", "a: b", "*", "got *:", "(x)"];
    for check in ["test a::b", "a: b", "SELECT * exits with 0"] {
        for (class, pattern) in parts.iter().flat_map(|it| parts.map(|other| (it, other))) {
            for is_during_fault in [false, true] {
                let original = Signature { is_during_fault, ..signature(check, class, pattern) };
                let parsed = Signature::parse(&original.to_string());
                assert_eq!(parsed.to_string(), original.to_string());
                assert!(parsed.covers(&original) && parsed.is_of(check), "{original}");
                assert!(parsed.matches(&original) && original.preserves(&parsed), "{original}");
            }
        }
    }
}
