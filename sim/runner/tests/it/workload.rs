//! Tests generated workloads against a database in memory.

use std::collections::BTreeSet;
use std::sync::Arc;

use squall_record::{Invariant, Outcome, RunRecord, Verdict};

use crate::fake::Fake;
use crate::fake::database::Defect;
use crate::runner::run_scenario;

const GENERATORS: [&str; 7] =
    ["set", "counter", "queue", "bank", "linearizable", "list-append", "lock"];

/// Runs a workload during which the node `a` is down for `downtime`.
async fn run(
    keys: &str,
    downtime: &str,
    defect: Option<Defect>,
    seed: u64,
) -> (RunRecord, Arc<Fake>) {
    let phase = format!("for: 10s, steps: [{{at: 4s, kill: a, for: {downtime}}}]");
    run_phase(keys, &phase, defect, seed).await
}

async fn run_phase(
    keys: &str,
    phase: &str,
    defect: Option<Defect>,
    seed: u64,
) -> (RunRecord, Arc<Fake>) {
    let fake = Arc::new(Fake { seed, ..Fake::default() });
    fake.state.lock().unwrap().database.defect = defect;
    let text = format!(
        "scenario: x\nsystem: {{compose: c.yml}}
workload: {{client: db, service: b, nodes: [a, b], generate: {keys}}}
phases: [{{phase: all, {phase}}}]"
    );
    (run_scenario(&fake, &text).await, fake)
}

fn result<'r>(record: &'r RunRecord, name: &str) -> &'r Invariant {
    let found = record.summary.invariants.iter().find(|it| it.name == name);
    found.unwrap_or_else(|| panic!("no `{name}` in {:#?}", record.summary.invariants))
}

#[tokio::test(start_paused = true)]
async fn every_generator_passes_a_correct_database_and_fails_one_that_loses_its_data() {
    let phase = "for: 5s, steps: [{at: 4s, kill: a, for: 100ms}]";
    for generate in GENERATORS {
        let mut failures = 0;
        let keys = format!("{generate}, concurrency: 6");
        for seed in 0..6 {
            let (record, _) = run_phase(&keys, phase, None, seed).await;
            let summary = &record.summary;
            assert_eq!(summary.verdict, Verdict::Passed, "{generate}, seed {seed}: {summary:#?}");
            let (record, _) = run_phase(&keys, phase, Some(Defect::Volatile), seed).await;
            failures += usize::from(result(&record, generate).passed == Some(false));
        }
        // A short hold of a lock is unlikely to span the restart.
        assert!(failures >= if generate == "lock" { 1 } else { 6 }, "{generate}: {failures}");
    }
}

#[tokio::test(start_paused = true)]
async fn node_that_does_not_serve_after_healing_fails_the_run() {
    for (defect, detail) in [
        (
            Defect::Unrecoverable,
            "no read succeeded on a for 2m after healing: `open` did not succeed: the client exited with status 1: ConnectionError: refused",
        ),
        (Defect::ReadOnly, "no write succeeded for 2m after healing: rejected"),
    ] {
        let (record, _) = run("set", "1s", Some(defect), 0).await;
        let serves = result(&record, "nodes-serve");
        assert_eq!((serves.passed, serves.detail.as_str()), (Some(false), detail));
    }
}

/// Runs a short workload during which `a` restarts. `settings` contains additional top-level keys.
async fn run_with_settings(generate: &str, settings: &str, defect: Option<Defect>) -> RunRecord {
    let fake = Fake::new();
    fake.state.lock().unwrap().database.defect = defect;
    let text = format!(
        "scenario: x\nsystem: {{compose: c.yml}}\n{settings}
workload: {{client: db, service: b, nodes: [a, b], generate: {generate}}}
phases: [{{phase: all, for: 2s, steps: [{{at: 1s, kill: a, for: 100ms}}]}}]"
    );
    run_scenario(&fake, &text).await
}

#[tokio::test(start_paused = true)]
async fn nodes_serve_can_be_disabled() {
    for is_enabled in [true, false] {
        let settings = format!("default_properties: {{nodes-serve: {is_enabled}}}");
        let summary = run_with_settings("set", &settings, Some(Defect::ReadOnly)).await.summary;
        assert_eq!(summary.verdict == Verdict::Failed, is_enabled, "{summary:#?}");
    }
}

#[tokio::test(start_paused = true)]
async fn checker_reads_only_the_operations_of_the_selected_sources() {
    for generate in ["counter", "list-append"] {
        for (of, passed) in [("*", Some(true)), ("other", None)] {
            let settings = format!("invariants: [{generate}: {{of: '{of}'}}]");
            let record = run_with_settings(generate, &settings, None).await;
            let checker = result(&record, generate);
            assert_eq!(checker.passed, passed, "{generate} of {of}: {}", checker.detail);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn data_that_only_one_node_lacks_is_lost() {
    for generate in ["set", "counter", "list-append"] {
        let (record, _) = run(generate, "1s", Some(Defect::EmptyReplica), 0).await;
        let checker = result(&record, generate);
        assert_eq!(checker.passed, Some(false), "{}", checker.detail);
    }
}

#[tokio::test(start_paused = true)]
async fn stuck_client_is_replaced_and_its_operation_is_indeterminate() {
    let (record, fake) = run("set, timeout: 1s", "1s", Some(Defect::Hangs), 0).await;
    assert_eq!(record.summary.verdict, Verdict::Passed, "{:#?}", record.summary);
    let operations = Vec::from_iter(record.requests.iter().flat_map(|it| &it.operation));
    let stuck = operations.iter().position(|it| it.outcome == Outcome::Indeterminate).unwrap();
    assert_eq!(operations[stuck].error.as_deref(), Some("the client did not respond within 1s"));
    assert!(operations[stuck + 1..].iter().all(|it| it.process != operations[stuck].process));
    assert!(fake.state.lock().unwrap().database.client_starts > 3);
}

#[tokio::test(start_paused = true)]
async fn replication_lag_slow_recovery_prefetching_and_late_leases_are_not_failures() {
    for (generate, defect) in [
        ("set", Defect::Lags),
        ("set", Defect::Slow),
        ("queue", Defect::Prefetches),
        ("lock", Defect::LateLease),
    ] {
        for seed in 0..4 {
            let (record, _) = run(generate, "1s", Some(defect), seed).await;
            assert_eq!(record.summary.verdict, Verdict::Passed, "{:#?}", record.summary);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn violation_of_the_protocol_makes_the_run_inconclusive() {
    for (generate, defect, reason) in [
        ("set", Defect::RespondsTwice, "the client printed more than one response to a request"),
        ("queue", Defect::OmitsValues, "the response to `dequeue` has no `value`"),
        ("set", Defect::ReturnsRows, "the response to `read` has a nested `value`"),
        ("queue", Defect::ReturnsRows, "the response to `drain` has a nested `value`"),
    ] {
        let (record, _) = run(generate, "1s", Some(defect), 0).await;
        assert_eq!(record.summary.verdict, Verdict::Inconclusive);
        let reasons = record.summary.unsupported;
        assert!(reasons.iter().any(|it| it.starts_with(&format!("b: {reason}"))), "{reasons:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn defect_of_the_client_makes_the_run_inconclusive() {
    for (defect, check, detail) in [
        (Defect::CrashesAtCas, "operations-complete", "every `cas` was indeterminate: the client"),
        (Defect::OmitsValues, "setup-completes", "the response to `read` has no `value`"),
    ] {
        let (record, _) = run("linearizable", "1s", Some(defect), 0).await;
        assert_eq!(record.summary.verdict, Verdict::Inconclusive);
        assert!(result(&record, check).detail.contains(detail), "{:?}", result(&record, check));
    }
}

#[tokio::test(start_paused = true)]
async fn cas_that_completes_only_after_healing_is_conclusive() {
    let (record, _) = run("linearizable", "6s", Some(Defect::CrashesAtEarlyCas), 0).await;
    let operations = record.requests.iter().flat_map(|it| &it.operation);
    let cas = Vec::from_iter(operations.filter(|it| it.f.as_str() == "cas"));
    let (last, earlier) = cas.split_last().unwrap();
    assert!(!earlier.is_empty() && earlier.iter().all(|it| it.outcome == Outcome::Indeterminate));
    assert_eq!(last.outcome, Outcome::Ok);
    assert_eq!(record.summary.verdict, Verdict::Passed, "{:#?}", record.summary);
}

#[tokio::test(start_paused = true)]
async fn phases_without_writes_or_contention_are_inconclusive() {
    for (keys, defect, detail) in [
        ("set", Some(Defect::StartsReadOnly), "no write succeeded during the phases"),
        ("set, timeout: 1m", Some(Defect::SlowWrites), "no write succeeded during the phases"),
        ("lock, concurrency: 1", None, "one client cannot contend"),
    ] {
        let (record, _) = run(keys, "6s", defect, 0).await;
        assert_eq!(record.summary.verdict, Verdict::Inconclusive);
        let check = result(&record, "operations-complete");
        assert!(check.detail.starts_with(detail), "{check:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn embedded_store_may_be_slow_but_must_not_hang() {
    for (defect, timeout, client_starts, passed, detail) in [
        (Defect::Slow, "2m", 1, Some(true), ""),
        (Defect::HangsAt(10), "25s", 2, Some(false), "no `add` succeeded for 30s after healing"),
        (Defect::IgnoresMaintenance, "2m", 2, None, "has never responded to this function"),
    ] {
        let fake = Fake::new();
        fake.state.lock().unwrap().database.defect = Some(defect);
        let maintenance =
            if passed.is_none() { ", rate: 100/s, maintenance: [compact]" } else { "" };
        let text = format!(
            "scenario: x\nsystem: {{compose: c.yml, startup_timeout: {timeout}}}
workload: {{client: db, service: b, generate: set{maintenance}}}
phases: [{{phase: all, for: 10s, steps: [{{at: 1s, kill: a, for: 1s}}]}}]"
        );
        let record = run_scenario(&fake, &text).await;
        let serves = result(&record, "nodes-serve");
        assert!(serves.passed == passed && serves.detail.contains(detail), "{serves:?}");
        assert_eq!(fake.state.lock().unwrap().database.client_starts, client_starts);
    }
}

#[tokio::test(start_paused = true)]
async fn maintenance_is_sent_to_clients_but_is_not_part_of_the_history() {
    let (record, fake) =
        run("set, rate: 100/s, maintenance: [compact, unsupported]", "1s", None, 0).await;
    let state = fake.state.lock().unwrap();
    let sent = BTreeSet::from_iter(state.database.requests.iter().flat_map(|it| it["f"].as_str()));
    assert_eq!(sent, ["add", "compact", "open", "read", "setup", "unsupported"].into());
    let operations = record.requests.iter().flat_map(|it| &it.operation);
    assert_eq!(BTreeSet::from_iter(operations.map(|it| it.f.as_str())), ["add", "read"].into());
    assert_eq!(record.summary.notes, ["`unsupported` never succeeded: rejected"]);
}

#[tokio::test(start_paused = true)]
async fn every_node_is_read_as_soon_as_writes_resume() {
    let phase = "for: 10s, steps: [{at: 2s, kill: a, for: 4s}, {at: 2s, kill: b, for: 4s}]";
    for (keys, expected) in [("set", vec!["a", "b"]), ("set, readers: false", vec![])] {
        let (record, _) = run_phase(keys, phase, None, 0).await;
        let operations = Vec::from_iter(record.requests.iter().flat_map(|it| &it.operation));
        let writes =
            operations.iter().filter(|it| it.f.as_str() == "add" && it.outcome == Outcome::Ok);
        let times_us = Vec::from_iter(writes.map(|it| it.invoked_us));
        let resumed_us = times_us.windows(2).find(|it| it[1] - it[0] > 3_000_000).unwrap()[1];
        let reads = operations.iter().filter(|it| {
            it.f.as_str() == "read" && (resumed_us..resumed_us + 20_000).contains(&it.invoked_us)
        });
        let nodes = BTreeSet::from_iter(reads.flat_map(|it| &it.node).map(|it| it.as_str()));
        assert_eq!(Vec::from_iter(nodes), expected, "{keys}");
    }
}
