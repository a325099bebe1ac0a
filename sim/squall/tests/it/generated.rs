//! Tests workloads of async functions, steps that are not faults, and the defaults of invariants.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use squall::fault::{kill, step};
use squall::invariant;
use squall::{
    Call, CallError, Failure, Generator, Host, Invariant, Operation, Shutdown, Test, secs,
};
use squall_clients::reqwest::Client;
use squall_host::Mutex;

use crate::library::hello;

/// A set that is kept only in memory.
async fn store(host: Host, _: Shutdown) -> std::io::Result<()> {
    type Set = State<Arc<Mutex<BTreeSet<u64>>>>;
    let app = Router::new()
        .route("/", get(async |set: Set| Json(set.lock().clone())))
        .route("/count", get(async |set: Set| Json([set.lock().len()])))
        .route(
            "/{element}",
            post(async |set: Set, Path(it): Path<u64>| Json(set.lock().insert(it))),
        );
    axum::serve(host.net.listen(([0, 0, 0, 0], 80).into())?, app.with_state(Arc::default())).await
}

async fn add(call: Call<u64>) -> Result<(), CallError> {
    Client::new(&call.host.net).post(format!("http://{}/{}", call.node, call.value)).send().await?;
    Ok(())
}

async fn read(call: Call) -> Result<Vec<u64>, CallError> {
    Ok(Client::new(&call.host.net)
        .get(format!("http://{}/", call.node))
        .send()
        .await?
        .json()
        .await?)
}

fn system() -> Test {
    let mut test = Test::new("set");
    test.service("store", store);
    test.seeds(1).recovery(None);
    test
}

pub(crate) fn set() -> Test {
    let mut test = system();
    test.generate(Generator::Set, "store").function("add", add).function("read", read);
    test
}

#[test]
fn generated_operations_pass_without_faults_and_are_lost_in_a_crash() {
    let record = set().duration(secs(2)).try_run().unwrap();
    assert!(record.requests.len() > 20, "{}", record.requests.len());
    let failure = set().fault(kill("store").at(secs(1)).lasting(secs(1))).try_run().unwrap_err();
    assert!(failure.to_string().contains("acknowledged writes were lost"), "{failure}");
}

#[test]
fn written_operations_replace_the_generated_ones() {
    let mut test = set();
    test.operations([Operation::new("add", 70).at(secs(12)), Operation::new("add", 7).client(4)]);
    let record = test.try_run().unwrap();
    let operations = record.requests.iter().filter_map(|it| it.operation.as_ref());
    let added = operations.filter(|it| it.f.as_str() == "add").map(|it| it.input.to_string());
    assert_eq!(Vec::from_iter(added), ["7", "70", "7000001"], "the last one is the final write");
}

#[test]
fn function_that_panics_fails_the_test() {
    let mut test = system();
    let checked = async |call: Call<u64>| {
        tokio::spawn(async move { assert_ne!(call.value, 7_000_003) }).await?;
        add(call).await
    };
    test.generate(Generator::Set, "store").function("add", checked).function("read", read);
    let text = test.duration(secs(2)).try_run().unwrap_err().to_string();
    assert!(text.contains("FAIL   no function panics") && text.contains("`add`: "), "{text}");
}

#[test]
fn missing_and_unknown_functions_are_reported_before_a_run() {
    let mut test = system();
    test.generate(Generator::Set, "store").function("insert", add).function("read", read);
    let Err(Failure::Input(errors)) = test.try_run() else { panic!("the test is invalid") };
    let text = errors.to_string();
    assert!(
        text.contains("lacks the function `add`") && text.contains("never calls `insert`"),
        "{text}"
    );
}

#[test]
fn step_changes_the_load_and_runs_a_command() {
    let mut test = system();
    test.client("load", "http://store/").rate(10);
    test.phase("on", secs(2)).requests("> 0");
    test.phase("off", secs(2)).requests("0");
    test.fault(step("load: {load: off}").at(secs(2)));
    test.fault(step("exec: {target: store, command: [curl, -f, -X, POST, 'http://localhost/5']}"));
    let stored = test.workload("reader", async |host: Host| {
        tokio::time::sleep(secs(3)).await;
        Client::new(&host.net).get("http://store/").send().await.unwrap().text().await.unwrap()
    });
    test.check("the command ran", move |run| assert_eq!(run.output(&stored), "[5]")).run();
    let text = test.fault(step("load: {laod: off}")).try_run().unwrap_err().to_string();
    assert!(text.contains("generated.rs:") && text.contains("laod"), "{text}");
}

#[test]
fn fault_on_a_leader_targets_the_replica_that_sends_to_the_others() {
    let primary = async |host: Host, _: Shutdown| -> std::io::Result<()> {
        loop {
            for backup in ["a", "c"] {
                let request = Client::new(&host.net).post(format!("http://{backup}/1"));
                _ = request.body([0; 500].to_vec()).send().await;
            }
            tokio::time::sleep(secs(1) / 20).await;
        }
    };
    let mut test = Test::new("leader");
    test.service("a", store);
    test.service("b", primary);
    test.service("c", store);
    test.fault(kill("top").with_leader("top", ["a", "b", "c"]).at(secs(1)).lasting(secs(1)));
    let record = test.seeds(1).recovery(None).duration(secs(3)).try_run().unwrap();
    let kills = record.events.iter().filter(|it| it.event.is(squall_fault::ProcessAction::Kill));
    let hosts = Vec::from_iter(kills.map(|it| it.host.as_str()));
    assert!(matches!(hosts[..], [host] if host.starts_with('b')), "{hosts:?}");
}

/// The history checkers are tested with their defaults as the checkers of generated workloads.
#[test]
fn invariants_pass_with_their_defaults_after_a_fault() {
    let mut test = hello();
    test.fault(step("latency: {target: api, delay: 5ms}").at(secs(1)).lasting(secs(1))).seeds(1);
    let all: [Invariant; 7] = [
        invariant::EveryRequestAnswered.into(),
        invariant::NoFailedRequest.into(),
        invariant::NoServerError.into(),
        invariant::NoEmptySuccess::default().into(),
        invariant::Recovers::default().into(),
        invariant::BalancedAfterRecovery::default().into(),
        invariant::AnsweredWithin::default().into(),
    ];
    for invariant in all {
        test.clone().recovery(None).invariant(invariant).run();
    }
    let mut test = system();
    test.client("load", "http://store/");
    test.client("reads", "http://store/count").value("$[0]");
    test.invariant(invariant::MonotonicReads::default());
    test.invariant(invariant::BoundedRetries::default()).run();
}
