//! Compares the counter checker with brute-force search on random histories.

use proptest::collection::vec;
use proptest::prelude::*;
use squall_check::fixtures::is_linearizable;
use squall_check::targets::NEVER;

use super::{CounterHistory, CounterOperation};

/// Returns true if the history has no violation, and asserts that brute-force search agrees.
fn has_no_violation(from: i64, operations: &[CounterOperation]) -> bool {
    let places = operations.iter().zip(0..);
    let operations = places.map(|(one, place)| CounterOperation { index: place, ..*one }).collect();
    let history = CounterHistory { from, operations };
    let spans = history.operations.iter().map(|one| (one.from_us, one.to_us));
    let expected = is_linearizable(from, &spans.collect::<Vec<_>>(), |count, at| {
        let one = &history.operations[at];
        let then = count + i64::from(!one.is_read);
        one.value.is_none_or(|value| value == then).then_some(then)
    });
    let violations = history.violations();
    assert_eq!(violations.is_empty(), expected, "{violations:?}");
    expected
}

/// Generates a read or an increment. Some increments return no value or never complete.
fn operation() -> impl Strategy<Value = CounterOperation> {
    let kind = prop_oneof![2 => Just(0), 2 => Just(1), 1 => Just(2), 1 => Just(3)];
    (kind, 0..5_i64, 0..12_u64, 0..8_u64).prop_map(|(kind, value, from_us, takes_us)| {
        let to_us = if kind == 3 { NEVER } else { from_us + takes_us };
        let value = (kind < 2).then_some(value);
        CounterOperation { index: 0, is_read: kind == 0, value, from_us, to_us }
    })
}

/// Generates a linearizable history.
fn linearizable_history() -> impl Strategy<Value = Vec<CounterOperation>> {
    vec((0..30_u64, 0..30_u64, 0..30_u64, 0..10_u8), 0..30).prop_map(|drawn| {
        let (mut now_us, mut count) = (30, 0);
        let operations = drawn.into_iter().map(|(step_us, early_us, late_us, kind)| {
            now_us += step_us * 5;
            let is_read = (3..6).contains(&kind);
            count += i64::from(!is_read && kind > 0);
            let to_us = if kind < 2 { NEVER } else { now_us + late_us };
            let value = (kind > 2).then_some(count);
            CounterOperation { index: 0, is_read, value, from_us: now_us - early_us, to_us }
        });
        operations.collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn checker_agrees_with_brute_force_on_random_histories(
        operations in vec(operation(), 0..9),
        from in prop_oneof![4 => Just(0), 1 => 1..3_i64],
    ) {
        has_no_violation(from, &operations);
    }

    #[test]
    fn checker_agrees_with_brute_force_on_mutated_histories(
        mut operations in linearizable_history(),
        which in any::<prop::sample::Index>(),
        (more, earlier_us, later_us) in (-2..3_i64, 0..80_u64, 0..80_u64),
    ) {
        prop_assert!(has_no_violation(0, &operations), "linearizable by construction");
        if !operations.is_empty() {
            let one = which.get_mut(&mut operations);
            one.from_us = (one.from_us + later_us).saturating_sub(earlier_us);
            one.to_us = one.to_us.max(one.from_us);
            one.value = one.value.map(|value| value + more);
            has_no_violation(0, &operations);
        }
    }
}
