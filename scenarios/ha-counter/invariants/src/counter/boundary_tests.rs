//! Boundary tests: cases where `<=` and `<` give different results.

use squall_record::TimedEvent;

use super::fixtures::*;
use crate::{CounterIncrementsAddUp, Counting, Start};

#[test]
fn counter_checks_give_the_right_result_for_events_at_boundary_times() {
    let adds_up = |events: &[TimedEvent], samples| {
        evaluate(&CounterIncrementsAddUp::default(), &record_with_events(events, samples)).passed
    };
    let counted = || vec![increment(0, 1), fetch(3, 1)];
    let goes_on = || [counted(), vec![increment(7, 2)]].concat();
    let meets = after_answer(3, increment(3, 2));
    let from_first_read =
        CounterIncrementsAddUp(Counting { from: Start::FirstRead, ..Counting::default() });
    let met = vec![fetch(0, 5), after_answer(0, increment(0, 6)), fetch(3, 6)];
    assert_results(&[
        ("a fault starts after the last increment", adds_up(&[fault(5)], counted()), Some(true)),
        (
            "a fault starts when the last quiet read is sent",
            adds_up(&[fault(3)], goes_on()),
            Some(true),
        ),
        (
            "the first increment is sent when the first read is answered",
            evaluate(&from_first_read, &record(met)).passed,
            None,
        ),
        (
            "an increment ends when the read is sent",
            adds_up(&[], vec![lasting(3, increment(0, 1)), fetch(3, 1)]),
            None,
        ),
        (
            "an increment is sent when the read ends",
            adds_up(&[], [counted(), vec![meets]].concat()),
            None,
        ),
    ]);
}
