//! Tests of declared, undeclared and endless computations.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use squall_guest::{ComputationKind, ComputationOptions, LongComputation};

use crate::harness::{GuestHost, RunOptions, TestRun, compile, has, simulate_with};

/// Runs `computation.c`, and returns the last computation that was reported.
fn run(mode: &str, options: ComputationOptions) -> (TestRun, Option<LongComputation>) {
    let reported = Arc::new(Mutex::new(None));
    let slot = reported.clone();
    let report = Arc::new(move |computation| *slot.lock().unwrap() = Some(computation));
    let options =
        RunOptions { computation: ComputationOptions { report, ..options }, ..Default::default() };
    let program = compile("computation.c", "computation");
    let hosts = [GuestHost("one", &[&program, mode])];
    let run = simulate_with(options, &hosts, |_| Box::pin(async { String::new() }));
    (run, reported.lock().unwrap().take())
}

fn reporting_from(reported_min: Duration) -> ComputationOptions {
    ComputationOptions { reported_min, ..ComputationOptions::default() }
}

#[test]
fn undeclared_computation_is_reported_without_changing_the_run() {
    if !has("cc") {
        return;
    }
    let (reported, computation) = run("syscalls", reporting_from(Duration::ZERO));
    let kind = computation.unwrap().kind;
    assert!(matches!(&kind, ComputationKind::AfterLine { line, .. } if line == "job 7 starts"));
    let (unreported, computation) = run("syscalls", reporting_from(Duration::from_secs(3_600)));
    assert!(computation.is_none());
    assert_eq!(reported, unreported);
}

#[test]
fn computation_is_not_attributed_to_an_old_log_line() {
    if has("cc") {
        let kind = run("late", reporting_from(Duration::ZERO)).1.unwrap().kind;
        assert!(matches!(kind, ComputationKind::Startup(_)), "{kind:?}");
    }
}

#[test]
fn each_poll_ends_a_computation() {
    if !has("cc") {
        return;
    }
    let whole = run("syscalls", reporting_from(Duration::ZERO)).1.unwrap().cpu_time;
    for mode in ["poll", "epoll"] {
        let (_, computation) = run(mode, reporting_from(whole / 2));
        assert!(computation.is_none(), "{mode}: {computation:?}");
    }
}

#[test]
fn declared_computation_delays_only_its_thread_and_is_not_reported() {
    if !has("cc") {
        return;
    }
    let declared =
        |line: &str| Duration::from_millis(if line.contains("starts") { 600 } else { 0 });
    let options =
        ComputationOptions { declared: Some(Arc::new(declared)), ..reporting_from(Duration::ZERO) };
    let (first, computation) = run("syscalls", options.clone());
    assert!(computation.is_none(), "{computation:?}");
    let lines = first.lines.iter().map(|line| format!("{}{}", &line[..3], &line[5..]));
    let expected = ["0.0 one: job 7 starts", "0.4 one: beat", "0.6 one: job ends", "0.8 one: beat"];
    assert_eq!(Vec::from_iter(lines), expected);
    assert_eq!(first, run("syscalls", options).0);
}

#[test]
fn declaration_that_matches_no_line_does_not_change_the_schedule() {
    if has("cc") {
        let declared = Some(Arc::new(|_: &str| Duration::ZERO) as _);
        let (observed, _) = run("idle", ComputationOptions { declared, ..Default::default() });
        assert_eq!(observed.lines, run("idle", ComputationOptions::default()).0.lines);
    }
}

#[test]
fn endless_loop_is_reported_as_unsupported_with_its_place() {
    if !has("cc") {
        return;
    }
    let options =
        ComputationOptions { endless_min: Duration::from_millis(100), ..Default::default() };
    let (first, computation) = run("endless", options.clone());
    let computation = computation.unwrap();
    assert_eq!(computation.kind, ComputationKind::Endless);
    assert_eq!(computation.place.as_deref(), Some("`hash` of computation"));
    let is_report =
        |line: &String| line.contains(r#"{"squall_unsupported":"thread 1 of `computation`"#);
    assert!(first.lines.iter().any(is_report), "{:#?}", first.lines);
    assert_eq!(first, run("endless", options).0);
}
