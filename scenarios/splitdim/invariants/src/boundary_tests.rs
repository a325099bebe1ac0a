//! Boundary tests: cases where `<=` and `<` give different results.

use crate::BankAcknowledgedExactlyOnce;
use crate::fixtures::*;

#[test]
fn transfer_that_ends_as_a_read_starts_or_starts_as_it_ends_is_not_concurrent() {
    let held = [("a", 5), ("b", -5)];
    let once = |samples| evaluate(&BankAcknowledgedExactlyOnce::default(), &record(samples)).passed;
    let sent = transfer(0, "a", "b", 5);
    let next = after_answer(1, transfer(1, "a", "b", 5));
    assert_results(&[
        (
            "a transfer ends when the read is sent",
            once(vec![sent.clone(), after_answer(0, balances(0, &held))]),
            Some(true),
        ),
        (
            "a transfer is sent when the read ends",
            once(vec![sent, balances(1, &held), next]),
            Some(true),
        ),
    ]);
}
