//! Two failing tests, which write a record and a saved proptest case.

use squall::fault::kill;
use squall::invariant::NoFailedRequest;
use squall::strategies::{Budget, config, faults, for_all};
use squall::{Host, Shutdown, Test, secs};

async fn greet(host: Host, shutdown: Shutdown) -> std::io::Result<()> {
    let listener = host.net.listen(([0, 0, 0, 0], 80).into())?;
    let app = axum::Router::new().route("/", axum::routing::get(async || "hello"));
    let stopped = async move { shutdown.requested().await };
    axum::serve(listener, app).with_graceful_shutdown(stopped).await
}

/// `api` has one replica, so requests fail while it is down. `spare` has no traffic.
fn system(name: &str) -> Test {
    let mut test = Test::new(name);
    test.service("api", greet);
    test.service("spare", greet);
    test.client("load", "http://api/").rate(2).timeout(secs(1));
    test.duration(secs(5)).invariant(NoFailedRequest).seeds(1);
    test
}

#[test]
fn survives_a_kill() {
    system("a kill").fault(kill("api").at(secs(1)).lasting(secs(2))).run();
}

#[test]
fn survives_generated_faults() {
    let budget = Budget::new(["api", "spare"], secs(4)).with("faults: [kill, pause]");
    for_all(config(20, 1), faults(budget), |faults| {
        let mut test = system("generated faults");
        test.faults(faults);
        test
    });
}
