//! Tests `Test::each_call`, and the baseline that generated faults need, with linked services.

use std::sync::Arc;

use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use squall::fault::step;
use squall::invariant::{EveryRequestAnswered, SetInvariant};
use squall::strategies::{Budget, config, faults, for_all};
use squall::{Host, Method, Shutdown, Test, secs};
use squall_clients::reqwest::Client;
use squall_host::Mutex;

use crate::library::{assert_contains, fails, hello};

/// Stores a set on its disk.
async fn store(host: Host, _: Shutdown) -> std::io::Result<()> {
    let [writes, reads] = [host.disk.clone(), host.disk.clone()];
    let add = async move |Path(id): Path<u64>| {
        writes.append(&format!("/{id}"), Default::default()).await.unwrap()
    };
    let read = async move || {
        let names = reads.list("/").await.unwrap();
        Json(Vec::from_iter(names.iter().filter_map(|name| name.parse::<u64>().ok())))
    };
    let app = Router::new().route("/", get(read)).route("/{id}", post(add));
    axum::serve(host.net.listen(([0, 0, 0, 0], 80).into())?, app).await
}

/// Forwards writes to `store`. With the bug, it only buffers them after a timeout.
async fn front(host: Host, _: Shutdown, has_bug: bool) -> std::io::Result<()> {
    let client = Client::new(&host.net);
    let buffer = Arc::new(Mutex::new(None::<Vec<u64>>));
    let add = async move |Path(id): Path<u64>| {
        let send = |id: u64| client.post(format!("http://store/{id}")).send();
        if let Some(buffer) = &mut *buffer.lock() {
            buffer.push(id);
            return StatusCode::OK;
        }
        match tokio::time::timeout(secs(5), send(id)).await {
            Ok(Ok(_)) => StatusCode::OK,
            Err(_) if has_bug => {
                *buffer.lock() = Some(Vec::new());
                StatusCode::INTERNAL_SERVER_ERROR
            }
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        }
    };
    let app = Router::new().route("/{id}", post(add));
    axum::serve(host.net.listen(([0, 0, 0, 0], 80).into())?, app).await
}

fn system(has_bug: bool) -> Test {
    let mut test = Test::new("set");
    test.service("front", move |host, shutdown| front(host, shutdown, has_bug));
    test.service("store", store);
    test.client("writer", "http://front/${id}")
        .method(Method::POST, "")
        .rate(1)
        .operation("add", "${id}");
    test.client("reader", "http://store/").rate(1).operation("read", "$[*]");
    test.invariant(SetInvariant::default());
    test
}

#[test]
fn kill_after_a_timeout_is_found_and_its_printed_fault_fails_in_a_written_test() {
    system(false).each_call().run();

    let text = fails(system(true).each_call());
    assert_contains(&text, &["were lost", "stall: 11s", "delay: 1s", "kill: self"]);

    let (_, code) = text.split_once("test.fault(step(\"").unwrap();
    let printed = code.split_once("\")").unwrap().0.replace("\\n", "\n").replace('\\', "");
    let mut test = system(true);
    test.fault(step(&printed).lasting(secs(1))).seeds(0);
    assert_contains(&fails(&test), &["were lost"]);
}

#[test]
fn search_reports_a_system_without_calls_and_a_failure_without_faults() {
    assert_contains(&fails(hello().each_call()), &["no service called another"]);

    let mut test = system(false);
    test.client("other", "http://front:81/");
    test.invariant(EveryRequestAnswered);
    let text = fails(test.each_call());
    assert!(text.contains("FAIL   every-request-answered") && !text.contains("faults:"), "{text}");
}

#[test]
fn cases_of_a_property_test_share_one_baseline() {
    // Each run is a child process.
    let runs = tempfile::NamedTempFile::new().unwrap();
    let budget = Budget::new(["front"], secs(2)).with("faults: [failpoint]");
    for_all(config(3, 1), faults(budget), |faults| {
        let path = runs.path().to_owned();
        let mut test = system(false);
        test.workload("counter", move |_| {
            std::fs::write(&path, std::fs::read_to_string(&path).unwrap() + "x").unwrap();
            async {}
        });
        test.faults(faults).seeds(0);
        test
    });
    assert_eq!(std::fs::read_to_string(runs.path()).unwrap().len(), 1 + 3);
}
