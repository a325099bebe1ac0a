//! Tests that a property test saves its shrunk case, and runs it first afterwards.

use std::fs;
use std::path::PathBuf;

use proptest::test_runner::{Config, FileFailurePersistence};
use squall::failure::Failed;
use squall::record::{FORMAT, ProcessAction};
use squall::strategies::{Budget, config, faults, operations, try_for_all};
use squall::{Failure, FaultSchedule, Generator, Host, Shutdown, Test, json, secs};
use tempfile::TempDir;

use crate::library::assert_contains;

/// The directory `proptest-regressions` of one test.
struct Regressions(TempDir);

impl Regressions {
    fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    fn seed_file(&self) -> PathBuf {
        self.0.path().join("test.txt")
    }

    fn config(&self, cases: u32) -> Config {
        let path = self.seed_file().display().to_string().leak();
        Config {
            failure_persistence: Some(Box::new(FileFailurePersistence::Direct(path))),
            ..config(cases, 1)
        }
    }

    fn cases(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.0.path().join("test.cases")).unwrap();
        entries.map(|entry| entry.unwrap().path()).collect()
    }

    /// Tests with generated faults of these kinds that `api` is never killed.
    fn run(&self, cases: u32, kinds: &str) -> Result<(), Failure> {
        try_for_all(self.config(cases), faults(budget(kinds)), |faults| system(faults, true))
    }
}

fn budget(kinds: &str) -> Budget {
    Budget::new(["api", "db"], secs(4)).with(&format!("faults: [{kinds}]"))
}

fn system(faults: FaultSchedule, has_bug: bool) -> Test {
    async fn sleep(_: Host, shutdown: Shutdown) -> std::io::Result<()> {
        shutdown.requested().await;
        Ok(())
    }
    let mut test = Test::new("saved");
    test.service("api", sleep);
    test.service("db", sleep);
    test.check("the api is not killed", move |run| {
        let mut events = run.record.events.iter();
        let is_killed =
            events.any(|it| it.host.as_str() == "api" && it.event.is(ProcessAction::Kill));
        assert!(!(has_bug && is_killed));
    });
    test.faults(faults).seeds(5);
    test
}

#[track_caller]
fn failed(result: Result<(), Failure>) -> Box<Failed> {
    match result {
        Err(Failure::Seed(failed)) => failed,
        other => panic!("expected a failed run: {other:?}"),
    }
}

/// Returns the faults, the operations, the seed and the trace hash.
fn identity(failed: &Failed) -> String {
    let trace = &failed.cause.as_ref().unwrap().summary.trace_hash;
    format!("{:?} {:?} {} {trace}", failed.faults, failed.operations, failed.seed)
}

#[test]
fn saved_faults_are_replayed_after_the_generator_changes() {
    let regressions = Regressions::new();
    regressions.run(3, "pause").unwrap();
    let found = failed(regressions.run(30, "kill, pause"));
    assert_eq!(found.faults.len(), 1);
    let path = found.saved_case.clone().unwrap();
    println!("{}", fs::read_to_string(&path).unwrap());

    let replayed = failed(regressions.run(3, "pause"));
    assert_eq!(identity(&replayed), identity(&found));
    assert_contains(&replayed.to_string(), &[&format!("case: {}", path.display())]);
    assert_eq!(regressions.cases(), [path]);

    try_for_all(regressions.config(1), faults(budget("pause")), |it| system(it, false)).unwrap();
}

#[test]
fn saved_operations_are_replayed_after_the_generator_changes() {
    let regressions = Regressions::new();
    let run = |kinds, within| {
        let budget = Budget::new(["store"], secs(3)).with(&format!("faults: [{kinds}]"));
        let cases = (faults(budget), operations(Generator::Set, within));
        try_for_all(regressions.config(10), cases, |(faults, operations)| {
            let mut test = crate::generated::set();
            test.faults(faults).operations(operations);
            test
        })
    };
    let found = failed(run("kill", secs(3)));
    assert_eq!(found.operations.as_ref().map(Vec::len), Some(1));
    println!("{}", fs::read_to_string(found.saved_case.as_ref().unwrap()).unwrap());
    assert_eq!(identity(&failed(run("pause", secs(1)))), identity(&found));
}

#[test]
fn saved_case_has_the_shrunk_form_of_other_generated_values() {
    let regressions = Regressions::new();
    let values = std::cell::RefCell::new(Vec::new());
    let run = |kinds| {
        try_for_all(regressions.config(30), (faults(budget(kinds)), 0..1000), |(faults, value)| {
            values.borrow_mut().push(value);
            system(faults, value >= 137)
        })
    };
    failed(run("kill"));
    values.take();
    failed(run("pause"));
    assert_eq!(values.take(), [137]);
}

#[test]
fn failing_seed_without_a_saved_case_runs_first_and_gets_one() {
    let regressions = Regressions::new();
    let found = failed(regressions.run(30, "kill"));
    let cases = regressions.cases();
    fs::remove_file(&cases[0]).unwrap();
    let seeds = fs::read_to_string(regressions.seed_file()).unwrap();

    let again = failed(regressions.run(0, "kill"));
    assert_eq!(identity(&again), identity(&found));
    assert_eq!(regressions.cases(), cases);
    assert_eq!(fs::read_to_string(regressions.seed_file()).unwrap(), seeds);
}

#[test]
fn unusable_saved_case_is_an_error_that_names_its_file() {
    let regressions = Regressions::new();
    let path = failed(regressions.run(30, "kill")).saved_case.unwrap();
    let valid: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let with = |pointer, value| {
        let mut case = valid.clone();
        *case.pointer_mut(pointer).unwrap() = value;
        case.to_string()
    };
    for (text, wanted) in [
        (json!({"format": FORMAT + 1, "other": 1}).to_string(), ["a newer release", "upgrade"]),
        ("<<<<<<< HEAD".to_owned(), ["cannot read", "delete it"]),
        (with("/faults/0/at", json!("soon")), ["cannot read", "delete it"]),
        (with("/faults/0/step", json!("explode: api")), ["explode", "delete it"]),
        (with("/faults/0/step", json!("kill: renamed")), ["renamed", "delete it"]),
        (with("/proptest/seed", json!("cc 1")), ["invalid proptest seed", "delete it"]),
    ] {
        fs::write(&path, &text).unwrap();
        let Err(Failure::Input(errors)) = regressions.run(1, "pause") else { panic!("{text}") };
        println!("{errors}");
        assert_contains(&errors.to_string(), &wanted);
        assert_contains(&errors.to_string(), &[path.to_str().unwrap()]);
    }
}
