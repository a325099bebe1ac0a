//! Boundary tests: cases where `<=` and `<` give different results.

use std::time::Duration;

use squall_record::RequestRecord;
use squall_units::Share;

use crate::fixtures::*;
use crate::{BalancedAfterRecovery, BoundedRetries, MonotonicReads, NoFailedRequest, Recovers};

#[test]
fn request_checks_give_the_right_result_exactly_at_time_and_tolerance_limits() {
    let blocked = RequestRecord { client: "other".into(), ..lasting(11, fails(11)) };
    let recovered = vec![ok(0), blocked, ok(22), ok(23)];
    let three_to_one = ["a", "a", "a", "b"].map(|backend| by(1, backend)).to_vec();
    let balanced =
        BalancedAfterRecovery { within: Duration::from_secs(0).into(), tolerance: Share(0.25) };
    let calls =
        |client: &str, at_s, value| RequestRecord { client: client.into(), ..read(at_s, value) };
    let retries =
        BoundedRetries { requests: "transfers".into(), calls: vec!["calls".into()], at_most: 24 };
    let retried =
        vec![calls("calls", 1, 0), calls("calls", 2, 24), after_answer(2, empty(2, "transfers"))];
    let recovers = Recovers { within: Duration::from_secs(2).into() };
    assert_results(&[
        (
            "a request ends when all must succeed",
            evaluate(&recovers, &record_with_events(&[fault(10), repair(20)], recovered)).passed,
            Some(true),
        ),
        (
            "the last request is answered when a fault starts",
            evaluate(&NoFailedRequest, &record_with_events(&[at_answer(0, fault(0))], vec![ok(0)]))
                .passed,
            Some(true),
        ),
        (
            "a share differs by the tolerance",
            evaluate(&balanced, &record(three_to_one)).passed,
            Some(true),
        ),
        (
            "a request is sent when its calls are counted",
            evaluate(&retries, &record(retried)).passed,
            Some(true),
        ),
    ]);
}

#[test]
fn monotonic_reads_check_orders_simultaneous_events_correctly() {
    let back = vec![read(0, 2), after_answer(0, read(0, 1))];
    assert_results(&[
        (
            "a read is sent when the one before is answered",
            evaluate(&MonotonicReads::default(), &record(back)).passed,
            Some(false),
        ),
        (
            "the last read is sent when a fault starts",
            evaluate(
                &MonotonicReads::default(),
                &record_with_events(&[fault(5)], vec![read(5, 1)]),
            )
            .passed,
            None,
        ),
    ]);
}
