//! Tests what a process observes of its container. `tests/real/container` compares more with Docker.

use crate::workloads::Run;

/// Runs the phases next to an idle container with these keys, and asserts the verdict.
#[track_caller]
fn expect(verdict: &str, name: &str, keys: &str, phases: &[String]) {
    let services = format!(
        "  tests: {{image: example/tests, command: [sleep, infinity], stop_grace_period: 1s, {keys}}}\n"
    );
    let scenario = format!("phases: [{}]", phases.join(", "));
    let run = Run::new(&format!("container-{name}"), &services, &scenario, &[]);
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
#[needs(GUESTS)]
fn backend_that_responds_with_its_hostname_is_identified_after_recreate() {
    let services = "  tests: {image: example/tests, ports: ['8080:80'], stop_grace_period: 1s, \
                    command: [http, serve], volumes: [./http:/usr/local/bin/http]}\n";
    let scenario = r"
clients: [{name: load, get: 'http://localhost:8080/etc/hostname', rate: 2/s, backend: {matches: '(\w+)'}}]
phases: [{phase: p, for: 10s, steps: [{at: 3s, recreate: tests}], expect: {backends: {tests: 100%}}}]";
    let run = Run::new("container-backend", services, scenario, &[]);
    assert_eq!(run.0["verdict"], "passed", "{:#}", run.0);
}

#[test]
#[needs(GUESTS)]
fn anonymous_volume_survives_recreate() {
    let phases = [
        script("write", "touch /data/file /file"),
        step("recreate"),
        script("read", "test -e /data/file; test ! -e /file"),
    ];
    expect("passed", "anonymous", "volumes: [/data]", &phases);
}

#[test]
#[needs(GUESTS)]
fn dev_shm_has_64_mib_unless_it_is_configured() {
    let phases = [script("fill", "fallocate -l 65M /dev/shm/file")];
    expect("failed", "shm", "", &phases);
    expect("passed", "shm-size", "shm_size: 66m", &phases);
    expect("passed", "shm-host", "ipc: host", &phases);
}

#[test]
#[needs(GUESTS)]
fn runtime_settings_apply_to_commands() {
    let keys =
        "tmpfs: ['/small:size=1m,mode=750', '/bin2:exec'], ulimits: {nofile: 99}, pids_limit: 30";
    let checks = [
        "test -f /.dockerenv; test $(ulimit -n) = 99; test $(cat /sys/fs/cgroup/pids.max) = 30",
        "test $(stat -c %a /small) = 750; fallocate -l 2M /small/file && exit 1",
        "cp /bin/true /small; cp /bin/true /bin2; /small/true && exit 1; /bin2/true",
    ];
    expect("passed", "settings", keys, &[script("check", &checks.join("; "))]);
}

#[test]
#[needs(GUESTS)]
fn open_stdin_blocks_the_reader() {
    let services = "  tests: {image: example/tests, command: [cat], stdin_open: true}\n";
    // A workload would replace the command of a service named `tests`.
    let exec = "{at: 1s, exec: {target: tests, command: [grep, cat, /proc/1/comm]}}";
    let scenario = format!("phases: [{{phase: check, for: 3s, steps: [{exec}]}}]");
    Run::new("container-stdin", services, &scenario, &[]).expect("passed", "exits with 0");
}

#[test]
#[needs(GUESTS)]
fn hostname_is_the_container_id_and_changes_only_on_recreate() {
    let check = "uname -n | grep -Ex '[0-9a-f]{12}'; test $(printenv HOSTNAME) = $(uname -n); \
                 test $(cat /etc/hostname) = $(uname -n); : >/etc/hosts; getent ahostsv4 $(uname -n)";
    let phases = [
        script("write", &format!("{check}; touch /data/$(uname -n)")),
        step("restart"),
        script("same", "test -e /data/$(uname -n)"),
        step("recreate"),
        script("new", &format!("{check}; test ! -e /data/$(uname -n); test -e /data/*")),
    ];
    expect("passed", "hostname", "volumes: [/data]", &phases);
}

#[test]
#[needs(GUESTS)]
fn orphans_fill_the_pids_limit_unless_an_init_process_reaps_them() {
    let phases = [script("orphans", "for i in $(seq 20); do (sleep 0.1 &); sleep 1; done")];
    expect("failed", "zombies", "pids_limit: 12", &phases);
    expect("passed", "init", "pids_limit: 12, init: true", &phases);
}

#[test]
#[needs(GUESTS)]
fn stop_signal_reaches_an_installed_shell() {
    let scenario = "phases: [{phase: stop, for: 4s, steps: [{at: 1s, stop: tests}]}]
properties: [{reachable: bye, log: bye, service: tests}]";
    let command = r#"[sh, -c, 'trap "echo bye; exit 0" TERM; while sleep 1; do :; done']"#;
    for init in [false, true] {
        let services =
            format!("  tests: {{image: 'python:3.11', init: {init}, command: {command}}}\n");
        let name = format!("container-trap-{init}");
        let run = Run::new(&name, &services, scenario, &[]);
        assert_eq!(run.expect("passed", "bye")["passed"], true);
    }
}

#[test]
#[needs(GUESTS)]
fn pseudo_terminal_can_be_opened() {
    expect("passed", "pty", "", &[script("open", "exec 3<>/dev/ptmx; test -c /dev/pts/0")]);
}

#[test]
#[needs(GUESTS)]
fn starting_health_check_counts_towards_the_pids_limit() {
    let forks = "set +x; for i in $(seq 60); do sleep 0.01; done";
    let check = "healthcheck: {test: [CMD, sleep, '0'], interval: 100ms}";
    let phases = [script("fork", forks)];
    expect("failed", "runtime-threads", &format!("pids_limit: 8, {check}"), &phases);
    expect("passed", "runtime-room", &format!("pids_limit: 16, {check}"), &phases);
}
