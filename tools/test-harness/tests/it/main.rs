//! Runs the tests of `fixture` in a child process, and checks the output.
#![allow(clippy::unwrap_used)]

#[macro_use]
extern crate squall_test_harness;

mod fixture;

use std::process::Command;

test_main!();

/// Asserts the exit status and parts of the output. Returns the output with single spaces.
#[track_caller]
fn check(args: &str, env: &[(&str, &str)], status: i32, parts: &[&str]) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(args.split(' ')).arg("--color=never").env(fixture::CHILD, "1");
    command.env_remove("SQUALL_TEST_NO_SKIPS").env_remove("NEXTEST");
    let output = command.envs(env.to_vec()).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    assert_eq!(output.status.code(), Some(status), "{text}");
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in {text}"));
    text
}

#[test]
fn skipped_tests_are_reported_with_instructions() {
    let parts = [
        "fixture::ignored ... ignored (tests the attribute)",
        "fixture::needs_packages ... ignored (needs first, second)",
        "1 passed; 0 failed; 4 ignored",
        "skipped 3 tests",
        "apt-get install first second allow namespaces",
        "run with another CPU",
    ];
    check("fixture:: --skip fails", &[], 0, &parts);
}

#[test]
fn no_skips_does_not_apply_to_properties_of_the_machine() {
    let parts = ["0 passed; 2 failed; 1 ignored", "needs first, second, and", "skipped 1 test "];
    check("fixture::needs", &[("SQUALL_TEST_NO_SKIPS", "1")], 101, &parts);
}

#[test]
fn unmet_need_is_a_failure_if_nextest_runs_the_test() {
    check("fixture::needs_cpu --ignored", &[("NEXTEST", "1")], 101, &["0 passed; 1 failed"]);
}

#[test]
fn skipped_tests_are_listed_as_ignored() {
    let args = "--list --format terse fixture::passes fixture::needs_cpu fixture::ignored";
    let ignored = "fixture::ignored: test fixture::needs_cpu: test";
    assert_eq!(check(args, &[], 0, &[]), format!("{ignored} fixture::passes: test"));
    assert_eq!(check(&format!("{args} --ignored"), &[], 0, &[]), ignored);
}

#[test]
fn ignored_tests_run_on_request() {
    check("fixture:: --ignored", &[], 0, &["fixture::ignored ... ok", "1 passed"]);
    check("fixture:: --include-ignored", &[], 101, &["2 passed; 1 failed; 3 ignored"]);
}

#[test]
fn panic_is_a_failure() {
    let parts = ["test panicked: expected failure", "0 passed; 1 failed; 0 ignored"];
    let text = check("--exact fixture::fails fixture:: --no-capture", &[], 101, &parts);
    assert!(!text.contains("skipped"), "{text}");
}

#[test]
fn thread_count_option_overrides_the_environment() {
    let env = [("RUST_TEST_THREADS", "0")];
    check("fixture::passes", &env, 101, &["must be positive"]);
    check("--test-threads 1 fixture::passes", &env, 0, &["1 passed"]);
}
