//! Tests the command-line interface of `squall-service`.

use std::process::Output;

fn run_binary(args: &[&str]) -> Output {
    squall_testing::command(env!("CARGO_BIN_EXE_squall-service"))
        .args(args)
        .output()
        .expect("the binary runs")
}

#[test]
fn help_shows_examples() {
    let output = run_binary(&["--help"]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8(output.stdout).unwrap();
    for part in ["squall-service SERVICE", "Examples:", "RUST_LOG", "254"] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn list_prints_every_program() {
    let output = run_binary(&["list"]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8(output.stdout).unwrap();
    let names: Vec<&str> = text.lines().filter_map(|l| l.split_whitespace().next()).collect();
    let programs: Vec<&str> = squall_service::programs().into_keys().collect();
    assert_eq!(names, programs);
}

#[test]
fn invalid_arguments_exit_with_254() {
    for args in [&["no-such-service"][..], &[], &["exec"], &["--nonsense"]] {
        let output = run_binary(args);
        assert_eq!(output.status.code(), Some(254), "{args:?}");
        assert!(!output.stderr.is_empty(), "{args:?}");
        assert!(output.stdout.is_empty(), "{args:?}");
    }
}

#[test]
fn exec_returns_the_command_exit_status() {
    assert_eq!(run_binary(&["exec", "sh", "-c", "false || exit 3"]).status.code(), Some(3));
    assert_eq!(run_binary(&["exec", "no-such-command"]).status.code(), Some(127));
}
