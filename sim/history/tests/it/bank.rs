//! Tests of the bank checker.

use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value, json};
use squall_history::bank::{BankOptions, check};
use squall_history::{Finding, History, Limits};

use crate::fixtures::*;

fn with(options: BankOptions) -> impl Fn(&str) -> Finding {
    move |text| check(&History::from_operations(&parse(text)), options, Limits::default())
}

#[test]
fn finds_each_class_of_anomaly() {
    let run = with(BankOptions::default());
    assert_verdicts(
        &run,
        &[
            (r#"read {}; read {"a":5,"b":5}; transfer; read {"a":11,"b":-1}"#, "valid"),
            (r#"read [0.1,0.2]; transfer; read ["0.30",0]"#, "valid"),
            ("read [5,5]; transfer; read [5,4]", "wrong-total"),
            ("read [5,5]; transfer; read []", "wrong-total"),
            ("transfer; read [5,5]", "inconclusive"),
            ("transfer; read []; read []", "inconclusive"),
            ("read [5,5]; transfer fail; read [5,5]", "inconclusive"),
            ("read [5,5]; transfer; read [5,null]", "inconclusive"),
        ],
    );
    let expected = "the read by tests/0 at 4.000 s adds up to -0.5, not 10 as at 0.000 s: [-0.5,0]";
    assert_eq!(detail(run("read [5,5]; transfer; read [-0.5,0]")), expected);
    assert_verdicts(
        with(BankOptions { total: Some(10), non_negative: true, ending: healed_at(5) }),
        &[
            ("transfer; read [5,4]", "wrong-total"),
            ("transfer; read [11,-1]", "negative-balance"),
            ("transfer; read [5,5]", "inconclusive"),
            ("transfer; read [5,5] at=6-7", "valid"),
            ("transfer key=a; transfer key=b; read [5,5] key=a at=6-7", "inconclusive"),
        ],
    );
}

#[test]
fn reaching_a_limit_is_inconclusive() {
    let history = "read [5,5]; transfer; read [5,4]";
    assert_reaches_limits(history, |all, limits| check(all, BankOptions::default(), limits));
}

fn calls() -> impl Strategy<Value = (&'static str, Value)> {
    prop_oneof![Just(("transfer", Value::Null)), vec(-1..3, 2).prop_map(|all| ("read", json!(all)))]
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn agrees_with_brute_force(operations in histories(calls(), 6), total in prop::option::of(0..3_i64)) {
        let reads = operations.iter().filter(|one| is_ok(one, "read"));
        let reads: Vec<[i64; 2]> = reads.map(|one| [0, 1].map(|at| one.output[at].as_i64().unwrap())).collect();
        let wrong = reads.iter().filter(|[a, b]| a + b != total.unwrap_or(reads[0][0] + reads[0][1]));
        let negative = reads.iter().filter(|[a, b]| *a < 0 || *b < 0);
        let options = BankOptions { total, non_negative: true, ..BankOptions::default() };
        let finding = check(&History::from_operations(&operations), options, Limits::default());
        prop_assert_eq!(count(&finding, "wrong-total"), wrong.count());
        prop_assert_eq!(count(&finding, "negative-balance"), negative.count());
    }
}
