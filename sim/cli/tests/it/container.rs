//! Tests what a process observes of its container. `tests/real/container` compares more with Docker.

use crate::workloads::Run;

/// Runs the phases next to an idle container with these keys, and asserts the verdict.
#[track_caller]
fn expect(verdict: &str, name: &str, keys: &str, phases: &[String]) {
    let services = format!(
        "  tests: {{image: example/tests, command: [sleep, infinity], stop_grace_period: 1s, {keys}}}\n"
    );
    let scenario = format!("phases: [{}]", phases.join(", "));
    let Some(run) = Run::new(&format!("container-{name}"), &services, &scenario, &[]) else {
        return;
    };
    assert_eq!(run.0["verdict"], verdict, "{name}: {:#}", run.0);
}

/// Returns a phase that runs a script, which fails at its first failing command.
fn script(name: &str, script: &str) -> String {
    format!("{{phase: {name}, workload: {{service: tests, command: [sh, -exc, {script:?}]}}}}")
}

fn step(step: &str) -> String {
    format!("{{phase: {step}, for: 3s, steps: [{step}: tests]}}")
}

#[test]
fn anonymous_volume_survives_recreate() {
    let phases = [
        script("write", "touch /data/file /file"),
        step("recreate"),
        script("read", "test -e /data/file; test ! -e /file"),
    ];
    expect("passed", "anonymous", "volumes: [/data]", &phases);
}
