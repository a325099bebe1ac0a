//! Tests of the handling of unknown functions, tuples and rounded numbers.

use serde_json::Value;
use squall_history::{Finding, History, Limits, check_functions, linearizable, lock, set};

use crate::fixtures::*;

fn with(functions: &[&str], checker: fn(&History<'_>) -> Finding) -> impl Fn(&str) -> Finding {
    move |text| check_functions(&History::from_operations(&parse(text)), functions, checker)
}

fn register(text: &str) -> Finding {
    let checker = |all: &History<'_>| linearizable::check(all, &Value::Null, Limits::default());
    with(linearizable::FUNCTIONS, checker)(text)
}

#[test]
fn unknown_function_excuses_only_violations_that_it_may_have_caused() {
    assert_verdicts(
        register,
        &[
            ("write 1; store 2; read 2", "inconclusive"),
            ("write 1; store 2 info; read 2", "inconclusive"),
            ("write 1; store 2 fail; read 2", "non-linearizable"),
            ("write 1; read 2; store 2", "non-linearizable"),
            ("write 1 key=a; store 2 key=b; read 2 key=a", "non-linearizable"),
            ("acquire; write 1; read 2", "non-linearizable"),
        ],
    );
    assert!(detail(register("write 1; store 2; read 2")).contains("unknown `f` (store)"));
    let expected = "2 operations are linearizable; ignored `f`: ping";
    assert_eq!(register("write 1; ping; read 1"), Finding::Valid(expected.to_owned()));
    assert_verdicts(
        with(lock::FUNCTIONS, |all| lock::check(all, Limits::default())),
        &[
            ("acquire; unlock; acquire process=1", "inconclusive"),
            ("acquire; write 1; acquire process=1", "two-holders"),
        ],
    );
}

#[test]
fn tuples_and_rounded_numbers_are_inconclusive() {
    assert_verdicts(
        register,
        &[
            ("write [1,5]; write [2,6]; read [1,5]", "inconclusive"),
            ("write [1,5]; cas [1,[5,6]]; read [1,6]", "inconclusive"),
            ("write [1,5] key=a; write [2,6] key=a; read [1,5] key=a", "non-linearizable"),
            ("cas [1,2]; cas [1,3]", "non-linearizable"),
        ],
    );
    assert_verdicts(
        with(set::FUNCTIONS, |all| set::check(all, Default::default(), Limits::default())),
        &[
            ("add [1,5]; read [1,[5]]", "inconclusive"),
            ("add [1,5]; add [1,6]; add [1,7]; read [[1,5],[1,7]]", "lost"),
            (
                "add 123456789012345678901; add 123456789012345678902; read [123456789012345678901]",
                "inconclusive",
            ),
            (
                "add 18446744073709551614; add 18446744073709551615; read [18446744073709551615]",
                "lost",
            ),
        ],
    );
}
