//! Tests the steps that a test requests with `$SQUALL step`.

use crate::common::{add_http_program, assert_contains, directory_with, run_unwrapped};
use crate::workloads::Run;

const SERVICES: &str = "  web: {image: nginx, x-squall: {use: emulator}}
  tests: {image: example/tests, x-squall: {use: installed}, command: [sleep, infinity], volumes: [./http:/usr/local/bin/http]}
";

/// Shell functions. `up` and `down` assert whether `web` responds, and `fails` asserts the exit
/// status of a step and a part of its error.
const PRELUDE: &str = r#"set -ex
step() { "$SQUALL" step "$1"; }
up() { http get web 1; }
down() { ! up; }
fails() {
  status=0; error=$(step "$2" 2>&1) || status=$?
  [ $status = "$1" ]; case $error in *"$3"*) ;; *) exit 9;; esac
}
"#;

fn command(script: &str) -> String {
    format!("name: suite, service: tests, command: [sh, -c, {:?}]", [PRELUDE, script].concat())
}

/// Runs a scenario in which `WORKLOAD` stands for a workload that runs `script`.
fn run(name: &str, scenario: &str, script: &str) -> Run {
    let scenario = scenario.replace("WORKLOAD", &format!("workload: {{{}}}", command(script)));
    Run::new(&format!("step-{name}"), SERVICES, &scenario, &[])
}

#[test]
#[needs(GUESTS)]
fn step_is_in_effect_when_the_helper_returns_and_the_run_is_deterministic() {
    let script = r#"up
step 'pause: web'; down; step 'unpause: web'; up
step '{kill: web, for: 3s}'; down; sleep 5; up
step 'partition: [tests, web]'; down; step 'heal: all'; up
step 'isolate: web' & first=$!; step 'pause: web'; wait $first
$ANTITHESIS_STOP_FAULTS 1; up; sleep 2
step 'when: {log: "a \"b\" \\ $c", in: tests}
pause: web'
up; printf '%s\n' 'a "b" \ $c'; down"#;
    let first = run("effect", "WORKLOAD", script);
    first.expect("passed", "suite exits with 0");
    assert_eq!(run("effect", "WORKLOAD", script).0["trace_hash"], first.0["trace_hash"]);
}

#[test]
#[needs(GUESTS)]
fn invalid_step_exits_with_2_and_makes_the_run_inconclusive() {
    let script = "fails 2 'kill: wep' 'did you mean `web`?'
fails 2 'resume: web' 'unpause: SERVICE'
fails 2 '{at: 1s, kill: web}' 'remove `at`'
fails 2 '{kill: web' 'step:'
fails 2 'exec: {target: web, command: ls}' 'cannot be requested'
up";
    let run = run("invalid", "WORKLOAD", script);
    assert_eq!(run.expect("inconclusive", "suite exits with 0")["passed"], true);
}

#[test]
#[needs(GUESTS)]
fn step_that_is_not_performed_makes_a_failed_test_inconclusive() {
    for (script, reason) in [
        ("step 'power_off: web'", "track_writes: true"),
        ("step 'kill: removed'", "`removed`"),
        ("step 'wipe: web'", "emulated container"),
        ("step 'kill: web'; step 'kill: web'", "kill web"),
    ] {
        let run = run("unsupported", "WORKLOAD", script);
        assert_eq!(run.expect("inconclusive", "suite exits with 0")["passed"], false);
        assert_contains(run.0["unsupported"][0].as_str().unwrap(), &[reason]);
    }
}

#[test]
#[needs(GUESTS)]
fn requested_faults_ignore_quiet_periods_outlast_the_phases_and_are_healed() {
    let script = "$ANTITHESIS_STOP_FAULTS 100; step '{pause: web, for: 6s}'
sleep 3; down; sleep 3; up; step 'kill: web'; down";
    // No more steps are executed when `finally` runs.
    let scenario = format!(
        "WORKLOAD\nphases: [{{phase: a, for: 2s}}]
properties: [{{finally: healed, service: tests, command: [sh, -c, {:?}]}}]",
        [PRELUDE, "$ANTITHESIS_STOP_FAULTS 1; up"].concat()
    );
    let run = run("ending", &scenario, script);
    run.expect("passed", "healed");
}

#[test]
#[needs(GUESTS)]
fn requested_fault_that_affects_nothing_is_not_evidence() {
    let run = run("idle", "WORKLOAD", "step '{isolate: web, for: 1s}'; sleep 2; up");
    run.expect("inconclusive", "every-step-is-done");
}

#[test]
#[needs(GUESTS)]
fn test_option_and_power_loss_work_with_requested_steps() {
    let compose = format!("services:\n{SERVICES}");
    let script = format!("{PRELUDE}up; step '{{power_off: web, for: 2s}}'; down; sleep 5; up");
    let scenario = format!(
        "scenario: x\nsystem: {{compose: compose.yaml, use: {{tests: installed}}, track_writes: true}}
workload: {{service: tests, command: [sh, -c, {script:?}]}}"
    );
    let project = directory_with("step-test", &[("compose.yaml", &compose), ("x.yaml", &scenario)]);
    add_http_program(&project);
    let text = run_unwrapped(&project, "run x.yaml --verbose", 0);
    assert_contains(&text, &["web power lost"]);
    let test = r#"tests: http get web 1 && $SQUALL step "pause: web" && ! http get web 1"#;
    run_unwrapped(&project, &format!("run compose.yaml --test '{test}'"), 0);
}
