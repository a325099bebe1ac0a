//! Runs the production binary and real PostgreSQL in a simulated network.

use squall::fault::{between, partition};
use squall::invariant::SetInvariant;
use squall::{Guest, Method, Recovery, Test, secs};

fn orders() -> Test {
    let mut test = Test::compose("docker-compose.yml");
    test.program("api", Guest::new(env!("CARGO_BIN_EXE_orders"))).warm_start();
    test.client("buyer", "http://localhost:8080/orders")
        .method(Method::POST, "order${id}")
        .rate(2)
        .operation("add", "order${id}");
    test.client("auditor", "http://localhost:8080/shipments").rate(1).operation("read", "$[*]");
    test.invariant(SetInvariant::default()); // each acknowledged order is shipped exactly once
    test
}

/// Needs no image of PostgreSQL.
fn installed() -> Test {
    orders().use_implementation("db", "installed").clone()
}

fn search() -> Test {
    let recovery = Recovery { quiet: Some(secs(10).into()), ..Recovery::default() };
    installed().duration(secs(3)).recovery(Some(recovery)).each_call().clone()
}

#[test]
#[needs(GUESTS, POSTGRES)]
fn orders_survive_a_partition() {
    installed().fault(partition(between("api", "db")).at(secs(1)).lasting(secs(3))).seeds(0).run();
}

#[test]
#[needs(GUESTS, POSTGRES)]
#[ignore = "takes two minutes"]
fn failed_call_ships_an_order_twice() {
    let report = search().try_run().expect_err("it must fail").to_string();
    println!("{report}");
    assert!(report.contains("duplicated") && report.contains("test.fault(step("), "{report}");
}

#[test]
#[needs(GUESTS, POSTGRES)]
#[ignore = "takes a minute"]
fn fixed_version_passes_with_each_failed_call() {
    let fixed = Guest::new(env!("CARGO_BIN_EXE_orders")).env("FIXED", "1");
    search().program("api", fixed).run();
}
