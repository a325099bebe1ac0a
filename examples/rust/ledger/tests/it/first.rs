//! A complete test: the system, its load, the faults and an invariant.

use squall::fault::{between, kill, loss, partition};
use squall::invariant::BankInvariant;
use squall::{Method, Test, secs};

#[test]
fn balances_sum_to_zero() {
    let mut test = Test::compose("docker-compose.yml"); // nginx, two replicas and PostgreSQL
    test.program("ledger", ledger::load);
    test.client("payer", "http://localhost:8080/transfers")
        .method(Method::POST, r#"{"from": 0, "to": 1, "amount": 5}"#)
        .header("content-type", "application/json")
        .operation("transfer", "5");
    test.client("auditor", "http://localhost:8080/balances").rate(2).operation("read", "$[*]");
    test.fault(loss(20.0, between("ledger", "db")).at(secs(1)).lasting(secs(2)));
    test.fault(partition(between("ledger-1", "db")).at(secs(4)).lasting(secs(2)));
    test.fault(kill("db").at(secs(7)).lasting(secs(1)));
    test.invariant(BankInvariant { total: Some(0), ..Default::default() });
    test.seeds(0..4).run();
}
