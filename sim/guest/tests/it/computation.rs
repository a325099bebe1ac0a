//! Tests of declared, undeclared and endless computations.

use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use squall_guest::{ComputationKind, ComputationOptions, LongComputation};

use crate::harness::{GuestHost, RunOptions, TestRun, compile, is_logged, run_for};

/// A run in which every computation is reported.
static REPORTED: LazyLock<(TestRun, Option<LongComputation>)> =
    LazyLock::new(|| run("syscalls", reporting_from(Duration::ZERO)));

/// Runs `computation.c`, and returns the last computation that was reported.
fn run(mode: &str, options: ComputationOptions) -> (TestRun, Option<LongComputation>) {
    run_with(&[&compile("computation.c", "computation"), mode], None, options)
}

/// Runs a script as a command in an idle guest.
fn run_command(
    id: u32,
    script: &str,
    options: ComputationOptions,
) -> (TestRun, Option<LongComputation>) {
    let args = ["sh", "-c", script].map(str::to_owned);
    run_with(&["sleep", "10"], Some((id, args.into())), options)
}

fn run_with(
    main: &[&str],
    command: Option<(u32, Vec<String>)>,
    options: ComputationOptions,
) -> (TestRun, Option<LongComputation>) {
    let program = PathBuf::from(compile("computation.c", "computation"));
    let directory = program.parent().map(Path::to_owned);
    let reported = Arc::new(Mutex::new(None));
    let slot = reported.clone();
    let report = Arc::new(move |computation| *slot.lock().unwrap() = Some(computation));
    let options = RunOptions {
        computation: ComputationOptions { report, ..options },
        command,
        directory,
        ..Default::default()
    };
    let hosts = [GuestHost("one", main)];
    let run = run_for(0, options, &hosts);
    (run, reported.lock().unwrap().take())
}

fn reporting_from(reported_min: Duration) -> ComputationOptions {
    ComputationOptions { reported_min, ..ComputationOptions::default() }
}

#[test]
#[needs(GUESTS)]
fn undeclared_computation_is_reported_without_changing_the_run() {
    let (reported, computation) = &*REPORTED;
    let kind = computation.clone().unwrap().kind;
    assert!(matches!(&kind, ComputationKind::AfterLine { line, .. } if line == "job 7 starts"));
    let (unreported, computation) = run("syscalls", reporting_from(Duration::from_secs(3_600)));
    assert!(computation.is_none());
    assert_eq!(*reported, unreported);
}

#[test]
#[needs(GUESTS)]
fn computation_after_a_sleep_is_not_attributed_to_an_old_log_line_or_to_startup() {
    let kind = run("late", reporting_from(Duration::ZERO)).1.unwrap().kind;
    assert_eq!(kind, ComputationKind::Other);
}

#[test]
#[needs(GUESTS)]
fn computation_without_a_log_line_or_a_sleep_is_attributed_to_startup() {
    let main = ["sh", "-c", "./computation syscalls >/dev/null"];
    let kind = run_with(&main, None, reporting_from(Duration::ZERO)).1.unwrap().kind;
    assert!(matches!(kind, ComputationKind::Startup(_)), "{kind:?}");
}

#[test]
#[needs(GUESTS)]
fn computation_with_piped_output_is_reported_as_such() {
    let main = ["sh", "-c", "./computation late 2>&1 | cat"];
    let computation = run_with(&main, None, reporting_from(Duration::ZERO)).1.unwrap();
    assert!(computation.has_piped_output);
    assert_eq!(computation.kind, ComputationKind::Other);
}

#[test]
#[needs(GUESTS)]
fn computation_of_a_command_is_reported_unless_it_is_a_health_check() {
    for script in ["./computation syscalls", "./computation syscalls >&2"] {
        let kind = run_command(1, script, reporting_from(Duration::ZERO)).1.unwrap().kind;
        assert!(
            matches!(&kind, ComputationKind::AfterLine { line, .. } if line == "job 7 starts"),
            "{kind:?}"
        );
    }
    assert!(run_command(0, "./computation syscalls", reporting_from(Duration::ZERO)).1.is_none());
}

#[test]
#[needs(GUESTS)]
fn declared_computation_delays_a_command_unless_it_is_a_health_check() {
    let declared =
        |line: &str| Duration::from_millis(if line.contains("starts") { 600 } else { 0 });
    let options = ComputationOptions { declared: Some(Arc::new(declared)), ..Default::default() };
    for (id, script, end) in [
        (1, "./computation idle", "1.6"),
        (1, "./computation idle >&2", "1.6"),
        (0, "./computation idle", "1.0"),
    ] {
        let lines = run_command(id, script, options.clone()).0.lines;
        let is_end = |line: &String| line.starts_with(end) && line.ends_with("job ends");
        assert!(lines.iter().any(is_end), "{id} {script}: {lines:#?}");
    }
}

#[test]
#[needs(GUESTS)]
fn each_poll_ends_a_computation() {
    let whole = REPORTED.1.as_ref().unwrap().cpu_time;
    for mode in ["poll", "epoll"] {
        let (_, computation) = run(mode, reporting_from(whole / 2));
        assert!(computation.is_none(), "{mode}: {computation:?}");
    }
}

#[test]
#[needs(GUESTS)]
fn declared_computation_delays_only_its_thread_and_is_not_reported() {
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
#[needs(GUESTS)]
fn declaration_that_matches_no_line_does_not_change_the_schedule() {
    let declared = Some(Arc::new(|_: &str| Duration::ZERO) as _);
    let (observed, _) = run("idle", ComputationOptions { declared, ..Default::default() });
    assert_eq!(observed.lines, run("idle", ComputationOptions::default()).0.lines);
}

#[test]
#[needs(GUESTS)]
fn endless_loop_is_reported_as_unsupported_with_its_place() {
    let options =
        ComputationOptions { endless_min: Duration::from_millis(100), ..Default::default() };
    let (first, computation) = run("endless", options.clone());
    let computation = computation.unwrap();
    assert_eq!(computation.kind, ComputationKind::Endless);
    assert_eq!(computation.place.as_deref(), Some("`hash` of computation"));
    let report = r#"{"squall_unsupported":"thread 1 of `computation`"#;
    assert!(is_logged(&first.lines, report), "{:#?}", first.lines);
    assert_eq!(first, run("endless", options).0);
}
