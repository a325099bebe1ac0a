//! Tests that reports show the responses of services and workloads, and why they exited.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use squall::fault::kill;
use squall::invariant::EveryRequestAnswered;
use squall::{Host, Shutdown, Test, secs};
use squall_clients::reqwest;

use crate::library::{assert_contains, fails, hello};

/// A server that rejects every request with status 422 and a reason.
async fn closed(host: Host, _: Shutdown) -> io::Result<()> {
    let listener = host.net.listen(([0, 0, 0, 0], 80).into())?;
    let reject = async || (StatusCode::UNPROCESSABLE_ENTITY, "the shop\n is closed");
    axum::serve(listener, Router::new().route("/", get(reject))).await
}

#[test]
fn report_shows_example_responses_by_status() {
    let mut test = Test::new("closed");
    test.service("shop", closed);
    test.client("load", "http://shop/").rate(5);
    test.phase("day", secs(3)).success("100%");
    test.workload("buyer", async |host: Host| {
        let client = reqwest::Client::new(&host.net);
        for _ in 0..3 {
            client.get("http://shop/").send().await.unwrap();
        }
    });
    assert_contains(
        &fails(&test),
        &[
            "responses",
            "fails: 422 the shop is closed\n",
            "done: 3 responses 422 (the shop is closed)",
        ],
    );
}

#[test]
fn report_shows_why_a_service_failed_to_start() {
    let mut test = Test::new("alone");
    test.service("shop", async |host: Host, _: Shutdown| {
        host.out.line("looking for the database");
        host.net.connect_name("db", 5432).await.map(drop)
    });
    test.invariant(EveryRequestAnswered);
    assert_contains(
        &fails(&test),
        &[
            "test-shop-1 exited with status 1 during startup: looking for the database; failed to lookup",
        ],
    );
}

/// A process-wide counter, like tokio-postgres's statement counter.
static COUNTER: AtomicU64 = AtomicU64::new(1);

#[test]
fn global_counter_changed_by_one_run_does_not_affect_the_next_run() {
    let mut test = hello();
    test.workload("counter", async |host: Host| {
        for _ in 0..20 {
            let digits = "x".repeat(COUNTER.fetch_add(1, Ordering::Relaxed) as usize);
            let url = format!("http://api/?{digits}");
            reqwest::Client::new(&host.net).get(url).send().await.unwrap();
        }
    });
    test.fault(kill("api-1").at(secs(1)).lasting(secs(1)));
    test.invariant(EveryRequestAnswered);
    let mut trace = |seed: u64| test.seeds(seed).try_run().ok().unwrap().summary.trace_hash;
    let first = trace(1);
    assert_ne!(trace(2), first);
    assert_eq!(trace(1), first);
}

#[test]
fn checks_see_secrets_but_the_failure_message_does_not() {
    let mut test = Test::new("secret");
    test.service("shop", closed).env("API_TOKEN", "hunter-2");
    test.workload("printer", async |host: Host| host.out.line("token hunter-2"));
    test.check("quotes the log", |run| {
        let line = run.record.log.lines.iter().find(|line| line.text == "token hunter-2");
        assert!(line.is_none(), "found {line:?}");
    });
    let message = fails(&test);
    assert!(message.contains("token ${API_TOKEN}") && !message.contains("hunter"), "{message}");
}
