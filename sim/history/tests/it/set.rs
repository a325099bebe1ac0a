//! Tests of the set checker.

use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value, json};
use squall_history::set::{SetOptions, check};
use squall_history::{Ending, Finding, History, Limits};
use squall_record::{Operation, Outcome};

use crate::fixtures::*;

fn with(options: SetOptions) -> impl Fn(&str) -> Finding {
    move |text| check(&History::from_operations(&parse(text)), options, Limits::default())
}

fn run(text: &str) -> Finding {
    with(SetOptions { lag_us: Some(0), ..SetOptions::default() })(text)
}

#[test]
fn finds_each_class_of_anomaly() {
    assert_verdicts(
        run,
        &[
            ("add 1; add 2 info; add 3 info; add 4 fail; other 5; read [2,1]", "valid"),
            ("add 1; add 2; read [2]", "lost"),
            ("add 1; read [1]; read []", "lost"),
            ("add 1; read [1,1]", "duplicated"),
            ("add 1 info; add 1; read [1,1]", "valid"),
            ("add 1; read [1,9]", "unexpected"),
            ("add 1; add 2 fail; read [1,2]", "unexpected"),
            ("read [9]; add 1; read [9,1]", "valid"),
            ("add 1; add info; read [1,9]", "valid"),
            ("add 1; read [1] node=a; read [] node=b", "lost divergent"),
            ("add 1; add 2 info; read [1,2] node=a; read [1] node=b", "divergent"),
            ("add 1; add 2 info; read [1] node=a; read [1,2] node=b", "valid"),
            ("add 1 key=a; add 2 key=b; read [1] key=a; read [2] key=b", "valid"),
            (r#"add 1; add 2; read ["1",2.0]"#, "valid"),
            ("add 1; read [] fail", "inconclusive"),
            ("add 1 info; read []", "inconclusive"),
            ("add 1 key=a; read [1]", "inconclusive"),
            ("add 1; read [1]; add 2; add 3", "inconclusive"),
        ],
    );
    let options =
        SetOptions { allow_duplicates: true, allow_preexisting: true, ..SetOptions::default() };
    assert_verdicts(
        with(options),
        &[("add 1; read [1,1,9]", "valid"), ("add 1; add 2 fail; read [1,2]", "unexpected")],
    );
}

#[test]
fn detail_names_elements_and_operations() {
    let lost = anomaly(run("add 1; add 4; add 7; read [1]"));
    let expected =
        "4, 7; 4 was acknowledged at 2.000 s and is missing from the read by tests/0 at 6.000 s";
    assert_eq!((lost.count, lost.detail.as_str()), (2, expected));
    assert_eq!((lost.operations, lost.depends_on_timing), (vec![1, 3], false));
    assert!(anomaly(run("add 1; read [] source=reader")).depends_on_timing);
    let expected = "the read by tests/0 at 2.000 s has the value 3; expected an array";
    assert_eq!(detail(run("add 1; read 3")), expected);
}

#[test]
fn missing_element_is_lost_only_if_lag_cannot_explain_it() {
    assert_verdicts(
        with(SetOptions::default()),
        &[
            ("add 1; add 2; add 3; read [1,3]", "lost"),
            ("add 1; add 2; add 3; read [1,2]", "inconclusive"),
            ("add 1; add 2; add 3; read [1,2] at=64-65", "lost"),
            ("add 1; add 2; read [2]; read [1,2]; add 3; add 4; read [1,2,4]", "inconclusive"),
            ("add 1; read []; read [1]", "valid"),
            ("add 1; read [1]; read []", "lost"),
            ("add 1; read [1]; read []; read [1]; read []", "inconclusive"),
        ],
    );
    let reason = detail(with(SetOptions::default())("add 1; add 2; read [2]"));
    assert!(reason.ends_with("(set `lag` if reads may be stale)"), "{reason}");
    assert_verdicts(
        with(SetOptions { ending: healed_at(10), ..SetOptions::default() }),
        &[
            ("add 1; add 2; read [] at=11-12", "lost"),
            ("add 1; read [1]; add 2; read [] at=11-12", "lost"),
            ("add 1; read [1]; add 2; read [1] at=11-12", "inconclusive"),
            ("add 1; read [1]; add 2; read [1] at=69-70", "inconclusive"),
            ("add 1; read [1]; add 2; read [1] at=70-71", "lost"),
        ],
    );
    assert_verdicts(
        with(SetOptions { lag_us: Some(5_000_000), ..SetOptions::default() }),
        &[
            ("add 1; add 2; add 3; add 4; read [1,2,3]", "inconclusive"),
            ("add 1; add 2; read [2]", "inconclusive"),
            ("add 1; read [1]; read []", "inconclusive"),
            ("add 1; add 2; read [1] at=8-9", "lost"),
        ],
    );
}

#[test]
fn lag_during_an_early_partition_does_not_excuse_a_later_loss() {
    let adds: String = (2..=25).map(|element| format!("add {element}; ")).collect();
    let visible = json!(Vec::from_iter((1..=25).filter(|element| *element != 2)));
    let history = format!("add 1; read [] at=30-31; read [1]; {adds}read {visible}");
    let options = SetOptions { ending: healed_at(31), ..SetOptions::default() };
    let reordered = "add 1; add 2; read [2]; read [1,2] at=32-33; add 3; add 4; read [1,2,4]";
    assert_verdicts(with(options), &[(&history, "lost"), (reordered, "lost")]);
}

#[test]
fn every_element_of_the_scenario_needs_a_final_read() {
    let ending = Ending { scenario_end_us: Some(20_000_000), ..healed_at(10) };
    assert_verdicts(
        with(SetOptions { ending, ..SetOptions::default() }),
        &[
            ("add 1; read [1]", "inconclusive"),
            ("add 1; read []", "inconclusive"),
            ("add 1; add 2; add 3; read [1,2,3] at=11-12; add 4", "inconclusive"),
            ("add 1; add 2 key=b; read [1] at=11-12", "inconclusive"),
            ("add 1; add 2 at=21-22; read [1]; add 3", "valid"),
            ("add 1; read [] node=a; read [1] node=b at=11-12", "inconclusive"),
            ("add 1; read [1] node=a; add 2; read [1,2] node=b at=11-12", "valid"),
            ("add 1; read [1] node=b at=11-12; read fail node=a", "inconclusive"),
        ],
    );
    let reason = detail(run("add 1; read fail error=404"));
    assert!(reason.ends_with("; the read by tests/0 at 2.000 s failed: 404"), "{reason}");
}

#[test]
fn reaching_a_limit_is_inconclusive() {
    let history = "add 1; add 2; read [1]";
    assert_reaches_limits(history, |all, limits| check(all, SetOptions::default(), limits));
}

fn calls() -> impl Strategy<Value = (&'static str, Value)> {
    prop_oneof![
        (0..4).prop_map(|element| ("add", json!(element))),
        vec(0..5, 0..5).prop_map(|elements| ("read", json!(elements))),
    ]
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn agrees_with_brute_force(mut operations in histories(calls(), 9), nodes in vec(0..2_usize, 9)) {
        // Starting with an add leaves no pre-existing elements.
        (operations[0].f, operations[0].input) = ("add".into(), json!(0));
        for (one, node) in operations.iter_mut().zip(nodes) {
            one.node = Some(["a", "b"][node].into());
        }
        let reads: Vec<&Operation> = operations.iter().filter(|one| is_ok(one, "read")).collect();
        let is_final = |read: &&Operation| {
            reads.iter().all(|one| one.node != read.node || one.invoke_index <= read.invoke_index)
        };
        let finals: Vec<&Operation> = reads.iter().copied().filter(is_final).collect();
        let mut expected = [0; 4];
        for element in (0..5).map(Value::from) {
            let times = |read: &Operation| {
                read.output.as_array().unwrap().iter().filter(|one| **one == element).count()
            };
            let adds = operations.iter().filter(|one| one.input == element);
            let adds: Vec<&Operation> = adds.filter(|one| one.outcome != Outcome::Failed).collect();
            let is_missing_after = |earlier: &&Operation| {
                finals.iter().any(|read| precedes(earlier, read) && times(read) == 0)
            };
            let most = finals.iter().map(|read| times(read)).max().unwrap_or(0);
            let is_lost = adds.iter().any(is_missing_after);
            let has_vanished = adds.iter().all(|add| add.outcome != Outcome::Ok)
                && reads.iter().filter(|read| times(read) > 0).any(is_missing_after);
            let is_divergent = most > 0 && (is_lost || has_vanished);
            let found = [is_lost, most > adds.len().max(1), most > 0 && adds.is_empty(), is_divergent];
            expected.iter_mut().zip(found).for_each(|(sum, found)| *sum += usize::from(found));
        }
        let options = SetOptions { lag_us: Some(0), ..SetOptions::default() };
        let finding = check(&History::from_operations(&operations), options, Limits::default());
        let classes = ["lost", "duplicated", "unexpected", "divergent"];
        prop_assert_eq!(classes.map(|class| count(&finding, class)), expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 50, ..config() })]

    #[test]
    fn periodic_outbox_raises_no_false_alarm(period in 30..200_u64, interval in 1..4_u64, length in 100..140_u64) {
        // An element becomes visible at the next multiple of `period`.
        let adds = (0..length).map(|index| operation(index * 10, index * 10 + 1, "add", json!(index)));
        let reads = (0..length).step_by(interval as usize).map(|index| {
            let at = index * 10 + 5;
            let visible: Vec<u64> = (0..=index).filter(|one| one * 10 < at / period * period).collect();
            operation(at, at + 1, "read", json!(visible))
        });
        let mut operations: Vec<Operation> = adds.chain(reads).collect();
        let run = |all: &[Operation]| {
            verdict(&check(&History::from_operations(all), SetOptions::default(), Limits::default()))
        };
        // Times are in units of 100 ms, so that the period is below the default lag.
        operations.iter_mut().for_each(|one| one.invoked_us /= 10);
        prop_assert_ne!(run(&operations), "lost");
        let at = length * 10 + period;
        operations.push(operation(at, at + 1, "read", json!(Vec::from_iter(0..length))));
        prop_assert_eq!(run(&operations), "valid");
    }
}
