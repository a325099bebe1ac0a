//! Tests the steps that a test requests with `$SQUALL step`.

use squall_testing::has_program;

use crate::common::{assert_contains, directory_with, run_guests};
use crate::workloads::Run;

const SERVICES: &str = "  web: {image: nginx}
  tests: {image: example/tests, command: [sleep, infinity]}
";

/// Shell functions. `up` and `down` assert whether `web` responds, and `fails` asserts the exit
/// status of a step and a part of its error.
const PRELUDE: &str = r#"set -ex
step() { "$SQUALL" step "$1"; }
up() { curl -so /dev/null -m 1 http://web/; }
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
fn run(name: &str, scenario: &str, script: &str) -> Option<Run> {
    let scenario = scenario.replace("WORKLOAD", &format!("workload: {{{}}}", command(script)));
    has_program("curl").then(|| Run::new(&format!("step-{name}"), SERVICES, &scenario, &[]))?
}

#[test]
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
    let Some(first) = run("effect", "WORKLOAD", script) else { return };
    first.expect("passed", "suite exits with 0");
    assert_eq!(run("effect", "WORKLOAD", script).unwrap().0["trace_hash"], first.0["trace_hash"]);
}

#[test]
fn invalid_step_exits_with_2_and_makes_the_run_inconclusive() {
    let script = "fails 2 'kill: wep' 'did you mean `web`?'
fails 2 'resume: web' 'unpause: SERVICE'
fails 2 '{at: 1s, kill: web}' 'remove `at`'
fails 2 '{kill: web' 'step:'
fails 2 'exec: {target: web, command: ls}' 'cannot be requested'
up";
    let Some(run) = run("invalid", "WORKLOAD", script) else { return };
    assert_eq!(run.expect("inconclusive", "suite exits with 0")["passed"], true);
}

#[test]
fn step_that_is_not_performed_makes_a_failed_test_inconclusive() {
    for (script, reason) in [
        ("step 'power_off: web'", "track_writes: true"),
        ("step 'kill: removed'", "`removed`"),
        ("step 'wipe: web'", "emulated container"),
        ("step 'kill: web'; step 'kill: web'", "kill web"),
    ] {
        let Some(run) = run("unsupported", "WORKLOAD", script) else { return };
        assert_eq!(run.expect("inconclusive", "suite exits with 0")["passed"], false);
        assert_contains(run.0["unsupported"][0].as_str().unwrap(), &[reason]);
    }
}

#[test]
fn requested_faults_ignore_quiet_periods_outlast_the_phases_and_are_healed() {
    let script = "$ANTITHESIS_STOP_FAULTS 100; step '{pause: web, for: 6s}'
sleep 3; down; sleep 3; up; step 'kill: web'; down";
    // No more steps are executed when `finally` runs.
    let scenario = format!(
        "WORKLOAD\nphases: [{{phase: a, for: 2s}}]
properties: [{{finally: healed, service: tests, command: [sh, -c, {:?}]}}]",
        [PRELUDE, "$ANTITHESIS_STOP_FAULTS 1; up"].concat()
    );
    let Some(run) = run("ending", &scenario, script) else { return };
    run.expect("passed", "healed");
}

#[test]
fn requested_fault_that_affects_nothing_is_not_evidence() {
    let Some(run) = run("idle", "WORKLOAD", "step '{isolate: web, for: 1s}'; sleep 2; up") else {
        return;
    };
    run.expect("inconclusive", "faults-are-noticed");
}

#[test]
fn test_option_and_power_loss_work_with_requested_steps() {
    if !has_program("curl") {
        return;
    }
    let compose = format!("services:\n{SERVICES}");
    let script = format!("{PRELUDE}up; step '{{power_off: web, for: 2s}}'; down; sleep 5; up");
    let scenario = format!(
        "scenario: x\nsystem: {{compose: compose.yaml, use: {{tests: real}}, track_writes: true}}
workload: {{service: tests, command: [sh, -c, {script:?}]}}"
    );
    let project = directory_with("step-test", &[("compose.yaml", &compose), ("x.yaml", &scenario)]);
    let Some(text) = run_guests(&project, "run x.yaml", 0) else { return };
    assert_contains(&text, &["web power lost"]);
    let test = r#"tests: $SQUALL step "pause: web" && ! curl -sm 1 http://web/"#;
    run_guests(&project, &format!("run compose.yaml --test '{test}'"), 0);
}
