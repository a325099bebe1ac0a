//! Tests the built-in checks and the controls with guests. `squall-check` tests each rule on records.

use crate::workloads::Run;

const HTTP: &str = "volumes: [./http:/usr/local/bin/http]";

/// A check that passes.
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
    for (name, keys, steps) in
        [("stale", "", kill.to_owned()), ("stale-hostname", "hostname: other,", kill.to_owned())]
    {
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
fn server_that_stops_listening_during_a_fault_fails_to_recover() {
    let script =
        "http serve & p=$$!; sleep 1; while http get web 1; do sleep 1; done; kill $$p; sleep 9999";
    let scenario = with_steps("8s", "{at: 3s, kill: web, for: 2s}")
        + "\nclients: [{name: load, get: 'http://tests/', rate: 1/s}]";
    let run = run("closed", "", script, &scenario);
    let detail = &run.expect("failed", "services-recover")["detail"];
    assert!(detail.as_str().unwrap().starts_with("requests still fail"), "{detail}");
}

#[test]
#[needs(GUESTS)]
fn service_that_starts_at_the_third_attempt_passes_with_a_note() {
    let script =
        "echo >> /tmp/starts; case `wc -l < /tmp/starts` in 2|3) exit 1;; esac; sleep 9999";
    let scenario = with_steps("4s", "{at: 2s, kill: tests, for: 1s}");
    let run = run("third-attempt", "hostname: other,", script, &scenario);
    assert_eq!(run.expect("passed", "services-recover")["passed"], true);
    assert!(run.0["exits"].to_string().contains("the last of 2 exits"), "{}", run.0["exits"]);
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
fn exit_after_a_fault_fails_only_if_the_baseline_has_one_too() {
    let once = "test -e /tmp/once && sleep 9999; touch /tmp/once; sleep 11";
    let scenario = with_steps("15s", "{at: 10s, kill: web, for: 4s}");
    for (name, then, verdict) in
        [("caused", "http get web 1 && sleep 9999", "passed"), ("unrelated", "true", "failed")]
    {
        let run = run(name, "", &format!("{once}; {then}; exit 1"), &scenario);
        assert_eq!(run.expect(verdict, "no-unexpected-exit")["passed"], verdict == "passed");
    }
}

#[test]
#[needs(GUESTS)]
fn negative_control_limits_a_workload_by_its_normal_duration() {
    for (name, command, verdict) in [
        ("always-slow", "sleep 400", "inconclusive"),
        ("slow-without-web", "http get web || sleep 6", "inconclusive"),
        ("retries", "until http get web; do sleep 1; done", "passed"),
        ("too-slow-without-web", "http get web || sleep 20", "passed"),
    ] {
        let scenario = format!("workload: {{service: tests, name: t, command: '{command}'}}");
        let run = run(name, "", "sleep 9999", &scenario);
        assert_eq!(run.expect(verdict, "t exits with 0")["passed"], true);
    }
}

#[test]
#[needs(GUESTS)]
fn command_that_passes_without_the_services_is_inconclusive() {
    for (name, command, setting, verdict) in [
        ("needs-web", "http get web", "", "passed"),
        ("ignores-web", "test -d /", "", "inconclusive"),
        ("no-control", "test -d /", "negative_control: []", "passed"),
    ] {
        let scenario = format!(
            "phases: [{{phase: a, for: 30s, steps: [{{at: 1s, kill: web, for: 1s}}]}}]
properties: [{{finally: it works, service: tests, command: {command}}}]\n{setting}"
        );
        let run = run(name, "", "sleep 9999", &scenario);
        assert_eq!(run.expect(verdict, "it works")["passed"], true);
        if verdict == "inconclusive" {
            let check = run.expect(verdict, "checks-can-fail");
            assert_eq!(check["detail"], "the checks also pass without web");
        }
    }
}
