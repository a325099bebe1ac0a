//! A replica loses power while it has row locks, which PostgreSQL keeps until the session times out.

use squall::fault::step;
use squall::invariant::Recovers;
use squall::{Guest, Method, Test, secs};

fn power_loss() -> Test {
    let mut test = Test::compose("docker-compose.yml");
    test.client("payer", "http://localhost:8080/transfers")
        .method(Method::POST, r#"{"from": 0, "to": 1, "amount": 5}"#)
        .header("content-type", "application/json")
        .rate(1);
    test.fault(step(
        "{when: {before: request, call: COMMIT, in: ledger}, power_off: self, for: 1s}",
    ));
    test.invariant(Recovers { within: secs(15).into() }).seeds(0);
    test
}

#[test]
fn transfers_resume() {
    power_loss().program("ledger", ledger::load).run();
}

#[test]
#[ignore = "needs the permission to run guests"]
fn transfers_resume_in_the_binary() {
    let mut test = power_loss();
    test.program("ledger", Guest::new(env!("CARGO_BIN_EXE_ledger")));
    test.run();
}
