//! Faults and operations that proptest generates.

use ledger::{Commit, Transfer};
use squall::invariant::BankInvariant;
use squall::strategies::{Budget, config, faults, for_all, operations, try_for_all};
use squall::{Call, CallError, Failure, Generator, ProcessSpec, Test, secs};
use squall_clients::reqwest::Client;

async fn transfer(call: Call<Transfer>) -> Result<(), CallError> {
    let request = Client::new(&call.host.net).post(format!("http://{}/transfers", call.node));
    request.json(&call.value).send().await?.error_for_status()?;
    Ok(())
}

async fn read(call: Call) -> Result<Vec<i64>, CallError> {
    let request = Client::new(&call.host.net).get(format!("http://{}/balances", call.node));
    Ok(request.send().await?.error_for_status()?.json().await?)
}

fn bank(commit: Commit, clients: u32) -> Test {
    let mut test = Test::compose("docker-compose.yml");
    test.program("ledger", move |spec: &ProcessSpec| Ok(ledger::program(spec, commit)));
    test.generate(Generator::Bank, "web")
        .function("transfer", transfer)
        .function("read", read)
        .concurrency(clients);
    test.invariant(BankInvariant { total: Some(0), ..Default::default() }).seeds(0);
    test
}

#[test]
fn balances_sum_to_zero_under_generated_faults() {
    let budget = Budget::new(["ledger", "db"], secs(5));
    let cases = (faults(budget), operations(Generator::Bank, secs(5)));
    for_all(config(3, 1), cases, |(faults, operations)| {
        let mut test = bank(Commit::Together, 3);
        test.faults(faults).operations(operations);
        test
    });
}

/// With one client, no read is concurrent with a transfer, so the bug needs a fault.
#[test]
#[ignore = "takes half a minute"]
fn crash_between_two_statements_is_found_and_shrunk() {
    let buggy = || {
        let mut test = bank(Commit::Separately, 1);
        test.recovery(None); // the quiet period takes most of the time of a run
        test
    };
    let budget = Budget::new(["ledger"], secs(3)).with("model: [crash]");
    let cases = (faults(budget), operations(Generator::Bank, secs(3)));
    // The failure is expected, so it is not saved in `proptest-regressions`.
    let mut config = config(30, 1);
    config.failure_persistence = None;
    let found = try_for_all(config, cases, |(faults, operations)| {
        let mut test = buggy();
        test.faults(faults).operations(operations);
        test
    });
    let Err(Failure::Seed(failed)) = found else { panic!("{found:?}") };
    let text = failed.to_string();
    println!("{text}");
    assert!(failed.faults.len() == 1 && text.contains("FAIL   bank"), "{text}");
    assert!(text.contains(r#"test.operations([Operation::new("transfer", "#), "{text}");

    // The printed faults and operations repeat the run.
    let mut test = buggy();
    test.faults(failed.faults)
        .operations(failed.operations.into_iter().flatten())
        .seeds(failed.seed);
    let Err(Failure::Seed(again)) = test.try_run() else { panic!("the shrunk case must fail") };
    let [first, second] = [failed.cause, again.cause].map(|it| it.map(|it| it.summary.trace_hash));
    assert_eq!(first, second);
}
