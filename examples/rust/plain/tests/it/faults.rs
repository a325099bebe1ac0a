//! Runs the production binary in a simulated network.

use squall::fault::{between, kill, partition};
use squall::invariant::{CounterInvariant, Recovers};
use squall::{Guest, Method, Test, secs};

fn service(role: &str) -> Guest {
    Guest::new(env!("CARGO_BIN_EXE_plain")).arg(role)
}

#[test]
#[needs(GUESTS)]
fn no_parcel_is_lost_when_the_database_dies() {
    let mut test = Test::compose("docker-compose.yml");
    test.program("parcels", service("parcels"));
    test.program("rates", service("rates"));
    test.client("office", "http://localhost:8080/parcels")
        .rate(2)
        .timeout(secs(5))
        .operation("read", "$.parcels");
    test.client("customers", "http://localhost:8080/parcels")
        .method(Method::POST, "")
        .operation("add", "1")
        .rate(5)
        .timeout(secs(5));
    test.phase("baseline", secs(5)).success("100%");
    test.phase("without database, then without rates", secs(10));
    test.phase("recovered", secs(10));
    test.fault(kill("db").at(secs(6)).lasting(secs(3)));
    test.fault(partition(between("parcels", "rates")).at(secs(11)).lasting(secs(3)));
    test.invariant(CounterInvariant { max_lag: Some(secs(0).into()), ..Default::default() });
    test.invariant(Recovers { within: secs(5).into() });
    test.seeds(0..3).run();
}
