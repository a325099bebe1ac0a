//! Boundary tests: cases where `<=` and `<` give different results.

use std::time::Duration;

use squall_check::fixtures::{assert_results, evaluate};

use crate::fixtures::PostgresLogBuilder;
use crate::{PostgresAvailable, PostgresBoundedLoss, PostgresOnePrimary};

#[test]
fn postgres_checks_give_the_right_result_for_events_at_boundary_times() {
    let mut silent = PostgresLogBuilder::new();
    silent.start().write(1, "pg0", 1, 0x10, 1, 2);
    silent.write(2, "pg0", 1, 0x20, 3, 4).unknown(3, "pg0", 10, 49);
    let mut meets = PostgresLogBuilder::new();
    meets.start().write(1, "pg1", 2, 0x20, 1, 3);
    meets.write(2, "pg0", 1, 0x10, 3, 4);
    let mut lost = PostgresLogBuilder::new();
    lost.start().write(1, "pg0", 1, 0x10, 1, 2);
    lost.write(2, "pg0", 1, 0x20, 2, 3).kept(&[(2, 2)]).last("pg0", 1, 1);
    assert_results(&[
        (
            "the final write gap equals the limit",
            evaluate(
                &PostgresAvailable { within: Duration::from_secs(45).into() },
                &silent.record(),
            )
            .passed,
            Some(true),
        ),
        (
            "an old primary gets a write when the new one answers",
            evaluate(&PostgresOnePrimary, &meets.record()).passed,
            Some(true),
        ),
        (
            "a lost write is answered when the kept one begins",
            evaluate(&PostgresBoundedLoss::default(), &lost.record()).passed,
            Some(true),
        ),
    ]);
}
