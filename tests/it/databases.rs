//! Disk faults affect the PostgreSQL emulator as they affect real PostgreSQL.

use squall_record::RunRecord;
use squall_scenario::file::Scenario;
use squall_tests::{plan_scenario, root, run_seed};

/// Runs `phases` against an application and its database, with the given PostgreSQL `fsync`
/// setting.
fn run(fsync: &str, phases: &str) -> RunRecord {
    let text = format!(
        "\
scenario: databases
system:
  compose: docker-compose.yml
  environment: {{FSYNC: '{fsync}'}}
  use: {{squall/users-api: users-api, db: emulator}}
clients:
  - {{name: add, post: 'http://localhost:8080/users', body: jane.doe, rate: 10/s, operation: {{f: add, value: 1}}}}
  - {{name: count, get: 'http://localhost:8080/users', rate: 5/s, operation: {{f: read, value: $.users}}}}
phases:
  - {{phase: baseline, for: 1s}}
{phases}
invariants:
  - counter: {{max_lag: 0s}}
"
    );
    let scenario = Scenario::read("databases.yaml".into(), &text);
    let scenario = scenario.unwrap_or_else(|problems| panic!("{problems}"));
    let plan = plan_scenario(scenario, &root().join("tests/fixtures/databases"));
    run_seed(&plan.unwrap_or_else(|problems| panic!("{problems}")), 1).unwrap()
}

#[test]
fn power_loss_without_fsync_loses_writes() {
    let phases = "  - {phase: power, for: 8s, steps: [{power_off: db}, {at: 1s, power_on: db}]}";
    for (fsync, passed) in [("on", true), ("off", false)] {
        let record = run(fsync, phases);
        let invariant = &record.summary.invariants[0];
        assert_eq!(invariant.passed, Some(passed), "fsync={fsync}: {invariant:?}");
    }
}

#[test]
fn hung_disk_fails_only_requests_that_need_it() {
    // The application opens a connection for each request.
    let answered = |operations: &str| {
        let phases = format!(
            "  - {{phase: disk hangs, for: 3s, steps: [{{disk: {{slow: 1h, target: db{operations}}}}}]}}
recovery: false"
        );
        let record = run("on", &phases);
        let share = |client: &str| {
            let sent = record.phase_requests(&record.summary.phases[1]).into_iter();
            let sent = sent.filter(|(_, request)| request.client.as_str() == client);
            let ok = sent.clone().filter(|(_, request)| request.is_ok()).count();
            ok as f64 / sent.count() as f64
        };
        (share("add"), share("count"))
    };
    let (writes, reads) = answered("");
    assert!(writes < 0.1 && reads < 0.1, "{writes} {reads}");
    // If only appends and syncs hang, new sessions can still read from the page cache.
    let (writes, reads) = answered(", operations: [append, sync]");
    assert!(writes < 0.1 && reads > 0.9, "{writes} {reads}");
}
