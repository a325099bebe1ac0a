//! Failure reports, random faults and scenario files. See `first.rs` for the simplest test.

use notes_example::{Acknowledge, Client, Config, Notes, run};
use squall::fault::{between, kill, partition};
use squall::strategies::{Budget, config, faults, for_all, try_for_all};
use squall::{Failure, Host, Test, millis, secs};

/// Writes a note every 100 ms. Returns the acknowledged IDs and the backup's final contents.
async fn write(host: Host) -> (Vec<String>, Notes) {
    let (primary, backup) = (Client::new(&host, "primary:8080"), Client::new(&host, "backup:8080"));
    let mut acknowledged = Vec::new();
    for id in (0..100).map(|number| format!("note-{number}")) {
        if primary.put(&id, "text").await.is_ok() {
            acknowledged.push(id);
        }
        tokio::time::sleep(millis(100)).await;
    }
    tokio::time::sleep(secs(10)).await;
    (acknowledged, backup.all().await.unwrap())
}

fn notes(acknowledge: Acknowledge) -> Test {
    let mut test = Test::new("no acknowledged note is lost");
    let primary = Config { acknowledge, ..Config::with_backup("backup:8080") };
    test.service("primary", move |host, shutdown| run(primary.clone(), host, shutdown));
    test.service("backup", |host, shutdown| run(Config::default(), host, shutdown));
    let writer = test.workload("writer", write);
    test.check("every acknowledged note is on the backup", move |run| {
        let (acknowledged, kept) = run.output(&writer);
        assert!(acknowledged.len() > 10, "only {} of 100 acknowledged", acknowledged.len());
        for id in acknowledged {
            assert!(kept.contains_key(id), "{id} was acknowledged and is gone");
        }
    });
    test
}

#[test]
fn acknowledging_before_replication_is_reported_as_a_lost_note() {
    let failure = notes(Acknowledge::Early)
        .fault(kill("primary").at(secs(2)).lasting(secs(1)))
        .fault(partition(between("primary", "backup")).at(secs(5)).lasting(secs(2)))
        .seeds(0..20)
        .try_run();
    let text = failure.expect_err("the bug should be detected").to_string();
    println!("{text}");
    for wanted in [
        "no acknowledged note is lost, seed 0",
        "FAIL   every acknowledged note is on the backup   note-",
        "was acknowledged and is gone",
        r#"test.fault(partition(between("primary", "backup")).at(secs(5)).lasting(secs(2)));"#,
        "replay: SQUALL_SEED=0 SQUALL_TRACE=",
        " cargo test -p notes-example -- --exact faults::acknowledging_before_replication_is_reported_as_a_lost_note",
    ] {
        assert!(text.contains(wanted), "{wanted}\n{text}");
    }
}

/// Returns a budget for the faults of the default model on the primary, the backup and their links.
fn fault_budget() -> Budget {
    Budget::new(["primary", "backup"], secs(10))
}

#[test]
fn no_acknowledged_note_is_lost_under_random_faults() {
    for_all(config(12, 1), faults(fault_budget()), |faults| {
        let mut test = notes(Acknowledge::Safe);
        test.faults(faults).seeds(0..2);
        test
    });
}

#[test]
fn fault_schedule_that_loses_a_note_shrinks_to_one_fault() {
    // The failure is expected, so it is not saved in `proptest-regressions`.
    let mut config = config(12, 1);
    config.failure_persistence = None;
    let found = try_for_all(config, faults(fault_budget()), |faults| {
        let mut test = notes(Acknowledge::Early);
        test.faults(faults).seeds(0..2);
        test
    });
    let Err(Failure::Seed(failed)) = found else { panic!("the bug should be detected") };
    println!("{failed}");
    assert_eq!(failed.faults.len(), 1, "{:?}", failed.faults);
    let trace = |failed: &squall::failure::Failed| {
        let record = failed.cause.as_ref().unwrap();
        record.summary.trace_hash.clone()
    };
    // Replaying the shrunk faults in a separate test produces the same trace.
    let mut alone = notes(Acknowledge::Early);
    alone.faults(failed.faults.clone()).seeds(failed.seed);
    let Err(Failure::Seed(again)) = alone.try_run() else {
        panic!("the shrunk schedule should also fail")
    };
    assert_eq!(trace(&again), trace(&failed));
}

#[test]
fn notes_service_passes_a_scenario_file_that_kills_the_primary() {
    Test::from_file("tests/kill-primary.yaml")
        .program("example/notes", notes_example::load)
        .seeds(0..5)
        .run();
}
