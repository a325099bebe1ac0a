//! Runs SplitDim's ledger and store on turmoil hosts, under a partition and a crash.
#![allow(clippy::unwrap_used)]

use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use http::{Request, Response};
use serde_json::{Value, json};
use squall_clients::http::{Error, call};
use squall_turmoil::{HostProgram, net};
use tokio::time::sleep;
use turmoil::Sim;

const USERS: u32 = 8;

/// When the users send their last transfers. All faults have ended by then.
const LOAD_END: Duration = Duration::from_secs(12);

#[test]
fn splitdim_with_retried_writes_violates_the_zero_sum_invariant() {
    let balances = simulate("resilientkvstore");
    assert_ne!(balances.iter().sum::<i64>(), 0, "{balances:?}");
}

#[test]
fn splitdim_with_transactions_preserves_the_zero_sum_invariant() {
    let balances = simulate("transactionalkvstore");
    assert_eq!(balances.iter().sum::<i64>(), 0, "{balances:?}");
}

/// Returns the final balances of a ledger with this `KVSTORE_MODE`.
fn simulate(mode: &str) -> Vec<i64> {
    let store = HostProgram::new(squall_kvstore::load);
    let ledger = HostProgram::new(squall_splitdim::load)
        .env("KVSTORE_MODE", mode)
        .env("KVSTORE_ADDR", "store:8081");

    let mut sim = turmoil::Builder::new()
        .rng_seed(1)
        .max_message_latency(Duration::from_millis(10))
        .simulation_duration(Duration::from_secs(60))
        .build();
    sim.host("store", store.software());
    sim.host("ledger", ledger.software());

    let (sender, receiver) = std::sync::mpsc::channel();
    sim.client("users", async move {
        join_all((0..USERS).map(send_transfers)).await;
        Ok(sender.send(read_balances().await)?)
    });

    run_until(&mut sim, 1);
    sim.partition("ledger", "store");
    run_until(&mut sim, 2);
    sim.repair("ledger", "store");
    run_until(&mut sim, 6);
    sim.crash("store");
    run_until(&mut sim, 7);
    sim.bounce("store");
    sim.run().unwrap();

    receiver.recv().unwrap()
}

fn run_until(sim: &mut Sim<'_>, time_s: u64) {
    while sim.elapsed() < Duration::from_secs(time_s) {
        sim.step().unwrap();
    }
}

/// Sends transfers between two accounts until [`LOAD_END`]. The last one must succeed.
async fn send_transfers(user: u32) {
    // With powers of ten, the errors of different users do not cancel each other out.
    let amount = 10_i64.pow(user);
    let body =
        json!({"sender": format!("a{user}"), "receiver": format!("b{user}"), "amount": amount});

    loop {
        sleep(Duration::from_millis(10)).await;
        let request = Request::post("http://ledger:8080/api/transfer")
            .header("content-type", "application/json")
            .body(body.to_string().into());
        let response = send(request.unwrap()).await;
        if turmoil::elapsed() >= LOAD_END {
            return assert_eq!(response.unwrap().status(), 200);
        }
    }
}

async fn read_balances() -> Vec<i64> {
    let request = Request::get("http://ledger:8080/api/accounts").body(Bytes::new());
    let response = send(request.unwrap()).await.unwrap();
    let accounts: Vec<Value> = serde_json::from_slice(response.body()).unwrap();
    assert_eq!(accounts.len(), 2 * USERS as usize);

    accounts.iter().map(|account| account["balance"].as_i64().unwrap()).collect()
}

async fn send(request: Request<Bytes>) -> Result<Response<Bytes>, Error> {
    call(&net(), request, 64 * 1024, Duration::from_secs(30)).await
}
