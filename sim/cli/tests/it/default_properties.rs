//! Tests that the default properties and fault coverage follow from what each fault affected.

use crate::workloads::Run;

const HTTP: &str = "volumes: [./http:/usr/local/bin/http]";

/// A check that passes, and that observes every container.
const LOG_PROPERTY: &str = "properties: [{unreachable: a panic, log: panicked}]";

/// Runs `script` as a container with `restart: always` and these further keys, next to an nginx
/// emulator.
fn run(name: &str, keys: &str, script: &str, scenario: &str) -> Run {
    let services = format!(
        "  web: {{image: nginx, x-squall: {{use: emulator}}}}
  tests: {{image: example/worker, restart: always, {keys} {HTTP}, command: [sh, -c, {script:?}]}}\n"
    );
    Run::new(name, &services, scenario, &[])
}

fn with_steps(duration: &str, steps: &str) -> String {
    format!("phases: [{{phase: a, for: {duration}, steps: [{steps}]}}]\n{LOG_PROPERTY}")
}

#[test]
#[needs(GUESTS)]
fn service_that_does_not_start_after_a_kill_fails_to_recover() {
    let locked =
        "test -e /tmp/lock && { echo stale lock file; exit 1; }; touch /tmp/lock; sleep 9999";
    let kill = "{at: 2s, kill: tests, for: 1s}";
    for (name, keys, steps) in [
        ("stale", "", kill.to_owned()),
        ("stale-hostname", "hostname: other,", kill.to_owned()),
        ("stale-unhealed", "", format!("{kill}, {{at: 1s, kill: web}}")),
        ("stale-stopped", "", format!("{kill}, {{at: 6s, stop: tests}}")),
    ] {
        let run = run(name, keys, locked, &with_steps("8s", &steps));
        let check = run.expect("failed", "services-recover");
        assert_eq!(
            check["property"]["example"]["details"].as_str().unwrap().lines().last(),
            Some("stale lock file"),
            "{name}"
        );
    }
}

#[test]
#[needs(GUESTS)]
fn crash_loop_under_a_supervisor_does_not_pass() {
    let child = "sh -c 'test -e /tmp/lock && exit 1; touch /tmp/lock; sleep 9999'";
    let scenario = with_steps("8s", "{at: 2s, kill: tests, for: 1s}");
    let run = run("supervised", "", &format!("while :; do {child}; sleep 2; done"), &scenario);
    assert!(run.expect("inconclusive", "services-recover")["passed"].is_null());
}

#[test]
#[needs(GUESTS)]
fn server_that_stops_listening_during_a_fault_does_not_pass() {
    let script = "http serve & sleep 4; kill $$!; sleep 9999";
    let scenario = with_steps("8s", "{at: 3s, kill: web, for: 2s}")
        + "\nclients: [{name: load, get: 'http://tests/none', rate: 1/s}]";
    let run = run("closed", "", script, &scenario);
    assert!(run.expect("inconclusive", "services-recover")["passed"].is_null());
}

#[test]
#[needs(GUESTS)]
fn service_that_starts_at_the_third_attempt_passes_with_a_note() {
    let script =
        "echo >> /tmp/starts; case `wc -l < /tmp/starts` in 2|3) exit 1;; esac; sleep 9999";
    let scenario = with_steps("4s", "{at: 2s, kill: tests, for: 1s}");
    let run = run("third-attempt", "hostname: other,", script, &scenario);
    assert_eq!(run.expect("passed", "services-recover")["passed"], true);
    assert!(run.0["notes"].to_string().contains("killed`, and 1 more"), "{}", run.0["notes"]);
}

#[test]
#[needs(GUESTS)]
fn exit_is_excused_only_by_a_fault_that_affected_the_process() {
    let get = "http get web 1";
    let once = "test -e /tmp/once && sleep 9999; touch /tmp/once; sleep 1";
    let kill = "{at: 3s, kill: web, for: 2s}";
    let partition = "{at: 3s, partition: {between: tests, and: web}, for: 2s}";
    let (client, survivor) = (
        format!("while {get}; do sleep 0.5; done"),
        format!("for i in 1 2 3 4 5 6 7; do {get}; sleep 1; done"),
    );
    for (name, work, step, verdict) in [
        ("killed-server", &*client, kill, "passed"),
        ("partitioned", &client, partition, "passed"),
        ("unrelated", "sleep 3", kill, "failed"),
        ("unrelated-partition", "sleep 3", partition, "failed"),
        ("recovered", &survivor, kill, "inconclusive"),
        ("delayed", &survivor, "{at: 3s, latency: {delay: 1ms, target: web}}", "inconclusive"),
    ] {
        let script = format!("{once}; {work}; exit 1");
        let run = run(name, "", &script, &with_steps("15s", step));
        let check = run.expect(verdict, "no-unexpected-exit");
        assert_eq!(
            check["passed"].as_bool(),
            (verdict != "inconclusive").then_some(verdict == "passed"),
            "{name}"
        );
    }
}

#[test]
#[needs(GUESTS)]
fn ended_fault_excuses_an_exit_only_if_no_response_followed_a_lost_packet() {
    let stops = "http serve & sleep 8; kill $$!; sleep 9999";
    let stops_if_idle = "http serve 1.5; sleep 9999";
    let client = "test -e /tmp/once && sleep 9999; touch /tmp/once; sleep 2; \
        while http get web; do sleep 1; done; exit 1";
    let partition = "at: 3s, partition: {between: tests, and: web}";
    for (name, server, step, verdict) in [
        ("ended-latency", stops, "at: 3s, latency: {delay: 1ms, target: web}", "inconclusive"),
        ("ended-partition", stops, partition, "inconclusive"),
        ("ended-clock", stops, "at: 3s, clock: {offset: 1s, target: [web, tests]}", "inconclusive"),
        ("late-refusal", stops_if_idle, partition, "passed"),
    ] {
        // The image name makes `web` a guest too.
        let services = format!(
            "  web: {{image: tests, {HTTP}, command: [sh, -c, {server:?}]}}
  tests: {{image: example/worker, restart: always, {HTTP}, command: [sh, -c, {client:?}]}}\n"
        );
        let scenario = with_steps("15s", &format!("{{{step}, for: 2s}}"))
            + "\ndefault_properties: {services-recover: false}";
        let run = Run::new(name, &services, &scenario, &[]);
        let check = run.expect(verdict, "no-unexpected-exit");
        let has_expired = check["detail"].as_str().unwrap().contains("had ended before the exit");
        assert_eq!(has_expired, verdict == "inconclusive", "{name}: {check}");
        let is_excused = run.0["notes"].to_string().contains("tests-1 exited with status 1 after");
        assert_eq!(is_excused, verdict == "passed", "{name}: {}", run.0["notes"]);
    }
}

#[test]
#[needs(GUESTS)]
fn exit_is_excused_if_a_fault_terminated_the_server() {
    let server = "http serve & sleep 1; \
        while http get db 3; do sleep 0.5; done; exit 1";
    // It retries after a timeout, and exits after a refused connection.
    let client = "sleep 2; \
        while http get web 0.3 || [ $$? = 28 ]; do sleep 0.4; done; exit 1";
    let services = format!(
        "  db: {{image: nginx, x-squall: {{use: emulator}}}}
  web: {{image: tests, restart: always, {HTTP}, command: [sh, -c, {server:?}]}}
  tests: {{image: tests, restart: always, {HTTP}, command: [sh, -c, {client:?}]}}\n"
    );
    let overlapping = "{at: 4s, partition: {between: web, and: db}, for: 4s}, \
        {at: 5s, latency: {delay: 1ms, between: tests, and: web}, for: 1s}";
    for (name, steps) in [("late", "{at: 4s, isolate: web, for: 2.5s}"), ("overlap", overlapping)] {
        let run = Run::new(name, &services, &with_steps("10s", steps), &[]);
        run.expect("passed", "no-unexpected-exit");
        assert!(run.0["notes"].to_string().contains("and 1 more"), "{name}: {}", run.0["notes"]);
    }
}

#[test]
#[needs(GUESTS)]
fn crash_of_a_forked_worker_fails_the_run() {
    for (name, worker) in [("own", "sh -c 'kill -SEGV $$$$'"), ("sent", "sleep 9 & kill -SEGV $$!")]
    {
        let script = format!("while sleep 2; do {worker}; done");
        let run = run(name, "", &script, &with_steps("5s", ""));
        assert_eq!(run.expect("failed", "no-crash")["passed"], false);
    }
}

#[test]
#[needs(GUESTS)]
fn log_pattern_matches_coloured_text() {
    let script = r"printf '\033[1;31mFATAL\033[0m: disk\r\n'; sleep 9999";
    let scenario =
        "phases: [{phase: a, for: 2s}]\nproperties: [{unreachable: x, log: '^FATAL: disk$'}]";
    let run = run("coloured", "", script, scenario);
    assert_eq!(run.expect("failed", "x")["property"]["example"]["details"], "FATAL: disk");
}

#[test]
#[needs(GUESTS)]
fn fault_is_tested_if_a_later_command_observes_its_target() {
    for (name, fault, command, verdict) in [
        ("observed", "kill: web", "http get web", "passed"),
        ("observed-power", "power_off: web", "http get web", "passed"),
        ("observed-inside", "kill: tests", "test -d /", "passed"),
        ("unobserved", "kill: web", "test -d /", "inconclusive"),
    ] {
        let scenario = format!(
            "phases: [{{phase: a, for: 30s, steps: [{{at: 1s, {fault}, for: 1s}}]}}]
properties: [{{finally: it works, service: tests, command: {command}}}]"
        );
        let run = run(name, "", "sleep 9999", &scenario);
        run.expect(verdict, "it works");
        assert_eq!(
            run.0["phases"][0]["ineffective_faults"].is_null(),
            verdict == "passed",
            "{name}"
        );
    }
}
