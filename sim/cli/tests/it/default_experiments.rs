//! End-to-end tests of `experiments: default`, of repeated commands, and of the short file of `squall init`.

use std::path::PathBuf;

use squall::{Failure, Test, secs};

use crate::common::{
    NGINX, assert_contains, edit, expect_error, expect_status, nginx_directory, out, read, run,
    run_unwrapped, write,
};

const HEAD: &str = "scenario: s\nsystem: {compose: docker-compose.yml, use: {web: emulator}}\n";
const TESTS: &str =
    "  tests: {image: example/tests, x-squall: {use: installed}, command: [sleep, infinity]}\n";

/// A command that fails while `web` is down.
const PROBE: &str = "exec 3<>/dev/tcp/web/80";

/// Returns a project with nginx, and with `tests`, whose `script` is the workload.
fn project(name: &str, script: &str, keys: &str) -> PathBuf {
    let workload =
        format!("{{service: tests, name: suite, command: [bash, -ec, '{script}']{keys}}}");
    let scenario = format!("{HEAD}experiments: default\nworkload: {workload}\n");
    let project = nginx_directory(&format!("default-experiments-{name}"), &[("s.yaml", &scenario)]);
    write(&project, "docker-compose.yml", &(read(&project, "docker-compose.yml") + TESTS));
    project
}

#[test]
#[needs(GUESTS)]
fn command_may_fail_during_a_fault_unless_it_tolerates_faults() {
    let text = run_unwrapped(&project("excused", PROBE, ""), "run .", 0);
    assert_contains(
        &text,
        &["ok kill web", "between a fault and the recovery are not checked", "0 after healing"],
    );
    assert!(!text.contains("kill tests"), "{text}");

    let strict = project("strict", PROBE, ", tolerates_faults: true");
    let text = run_unwrapped(&strict, "run .", 1);
    assert_contains(&text, &["FAIL kill web", "suite exits with 0"]);
    run(&strict, "run squall/findings/s-kill-web.yaml", 1);
    run(&strict, &format!("run . --test \"tests: bash -c '{PROBE}'\""), 1);
}

#[test]
#[needs(GUESTS)]
fn accepted_failure_during_a_fault_does_not_hide_a_command_that_never_recovers() {
    let script = format!("[ ! -e /tmp/broken ]; ({PROBE}) || {{ true; exit 1; }}");
    let project = project("accepted", &script, ", tolerates_faults: true");
    run(&project, "run .", 1);
    let finding = "squall/findings/s-kill-web.yaml";
    write(&project, finding, &format!("{}accepted: one replica\n", read(&project, finding)));
    assert_contains(&run(&project, "run . --experiment 'kill web'", 0), &["known"]);

    for (from, to) in
        [("{ true;", "{ touch /tmp/broken;"), ("broken ];", "broken ] || sleep 9999;")]
    {
        edit(&project, "s.yaml", from, to);
        let text = run_unwrapped(&project, "run . --experiment 'kill web'", 1);
        assert_contains(&text, &["suite exits with 0 after healing", "still fails"]);
    }
}

#[test]
#[needs(GUESTS)]
fn confirmation_keeps_the_pause_of_a_command() {
    let script =
        "read last </tmp/t || last=0; echo $EPOCHSECONDS >/tmp/t; ((EPOCHSECONDS - last > 5))";
    let project = project("limited", PROBE, "");
    let exec = format!(
        "{{service: tests, command: [bash, -c, '{script}'], every: 10s, tolerates_faults: true}}"
    );
    let steps = format!("[{{exec: {exec}}}, {{at: 1s, kill: web, for: 1s}}]");
    write(
        &project,
        "s.yaml",
        &format!("{HEAD}negative_control: []\nphases: [{{phase: p, for: 21s, steps: {steps}}}]"),
    );
    run(&project, "run s.yaml", 0);
}

#[test]
#[needs(GUESTS)]
fn command_must_succeed_after_the_recovery() {
    for (name, broken, detail) in
        [("fails", "exit 3", "exited with status 3"), ("hangs", "sleep 9999", "still running")]
    {
        let script = format!("[ ! -e /tmp/broken ] || {broken}; ({PROBE}) || touch /tmp/broken");
        let text = run_unwrapped(&project(name, &script, ""), "run . --experiment 'kill web'", 1);
        assert_contains(
            &text,
            &["suite exits with 0 after healing", "still fails after 2m", detail],
        );
    }
}

#[test]
#[needs(GUESTS)]
fn intermittent_failures_are_excused_only_if_they_end() {
    for (name, succeeds, status) in [
        ("stale", "((n % 2 == 0 || n > 4))", 0),
        ("alternating", "((n % 2 == 0))", 1),
        ("streaks", "((n % 8 < 5))", 1),
        ("slow", "sleep 4; ((n % 10 == 0))", 1),
    ] {
        // `n` counts the executions after the outage.
        let script = format!(
            "({PROBE}) || {{ echo 0 >/tmp/n; exit 1; }}; [ -e /tmp/n ] || exit 0; read n </tmp/n; \
             echo $((n + 1)) >/tmp/n; {succeeds}"
        );
        run(&project(name, &script, ""), "run . --experiment 'kill web'", status);
    }
}

#[test]
#[needs(GUESTS)]
fn recovery_of_a_command_is_checked_although_a_client_always_has_errors() {
    let script = format!("[ ! -e /tmp/broken ]; ({PROBE}) || touch /tmp/broken");
    let project = project("noise", &script, "");
    edit(&project, "nginx.conf", "location /", "location /bad { return 503; } location /");
    let clients = ["", "bad"]
        .map(|it| format!("{{name: c{it}, get: 'http://localhost:8080/{it}', rate: 1/s}}"));
    write(
        &project,
        "s.yaml",
        &format!("{}clients: [{}]", read(&project, "s.yaml"), clients.join(", ")),
    );
    assert_contains(&run_unwrapped(&project, "run . --experiment 'kill web'", 1), &["still fails"]);
}

#[test]
#[needs(GUESTS)]
fn test_option_replaces_the_repetitions_of_an_expanded_scenario() {
    let project = project("replaced", PROBE, "");
    run(&project, "init s.yaml --expand --output full.yaml", 0);
    let text =
        out(&expect_status(&project, "init full.yaml --seed 1 --test 'tests: echo other'", 0));
    assert!(text.contains("every") && !text.contains("/dev/tcp"), "{text}");
}

#[test]
fn example_with_a_file_is_written_out_if_the_scenario_is_elsewhere() {
    let project = nginx_directory("default-experiments-at", &[("q", "a=1"), ("ci/.keep", "")]);
    let init = "init --use web=emulator --request 'curl -G -d @q localhost:8080/' --output";
    assert_contains(&run(&project, &format!("{init} ci/s.yaml"), 0), &["written out"]);
    run(&project, &format!("{init} s.yaml"), 0);
    assert_contains(&read(&project, "s.yaml"), &["@q"]);
    run(&project, "validate s.yaml ci/s.yaml", 0);
}

#[test]
#[needs(GUESTS)]
fn command_that_cannot_be_repeated_or_tests_nothing_does_not_pass() {
    let text = run_unwrapped(&project("once", &format!("{PROBE}; mkdir /tmp/a"), ""), "run .", 1);
    assert_contains(&text, &["FAIL no faults"]);
    let text = run_unwrapped(&project("nothing", "true", ""), "run .", 2);
    assert_contains(&text, &["the checks also pass without web"]);
}

#[test]
#[needs(GUESTS)]
fn command_runs_during_an_upgrade() {
    let script = format!("{PROBE}; printf \"GET / HTTP/1.0\\r\\n\\r\\n\" >&3; grep -q hello <&3");
    let project = project("upgrade", &script, "");
    write(&project, "old/docker-compose.yml", &read(&project, "docker-compose.yml"));
    write(&project, "old/nginx.conf", NGINX);
    edit(&project, "docker-compose.yml", "ports:", "environment: {V: '2'}\n    ports:");
    run(&project, "run . --from old --experiment 'upgrade from old'", 0);

    edit(&project, "nginx.conf", "hello", "bye");
    assert_contains(&run_unwrapped(&project, "run . --from old", 1), &["FAIL upgrade from old"]);
}

#[test]
fn init_writes_its_options_as_keys_and_a_later_service_gets_experiments() {
    let project =
        nginx_directory("default-experiments-init", &[("a.curl", "curl localhost:8080/")]);
    let key = "sk_example_4f9a1c7e22b8d0";
    let example = format!("curl -H 'X-Api-Key: {key}' localhost:8080/");
    let options =
        format!("--use web=emulator --setup 'web: true' --request a.curl --request \"{example}\"");
    assert_contains(&run(&project, &format!("init {options}"), 0), &["set API_KEY in `.env`"]);

    let text = read(&project, "scenario.yaml");
    assert_contains(&text, &["experiments: default", "a.curl", "${API_KEY}", "setup:", "emulator"]);
    assert!(!text.contains(key) && !text.contains("phases") && text.lines().count() < 16, "{text}");

    write(&project, ".env", &format!("API_KEY={key}"));
    let added = "  added: {image: example/added, x-squall: {use: stub}}\n";
    write(&project, "docker-compose.yml", &(read(&project, "docker-compose.yml") + added));
    assert_contains(&run(&project, "run .", 0), &["kill added"]);
    let expanded = out(&expect_status(&project, "init scenario.yaml --expand --output -", 0));
    assert_contains(&expanded, &["experiment: kill added"]);
    assert!(!expanded.contains("experiments: default"), "{expanded}");
}

#[test]
fn short_file_has_the_same_runs_as_the_manifests() {
    let project = nginx_directory("default-experiments-same", &[]);
    run(&project, "init --use web=emulator", 0);
    let traces = ["docker-compose.yml --use web=emulator", "scenario.yaml"].map(|file| {
        run(&project, &format!("run {file} --trace trace.txt"), 0);
        read(&project, "trace.txt")
    });
    assert!(traces[0] == traces[1] && !traces[0].is_empty());
}

#[test]
fn test_option_says_how_to_get_faults() {
    let project = nginx_directory("default-experiments-hint", &[]);
    let options = "--use web=emulator --test 'web: curl -f localhost/'";
    let text = run_unwrapped(&project, &format!("run . {options}"), 0);
    assert_contains(&text, &["`--test` injects no faults", "`squall init`"]);
    run(&project, &format!("init {options}"), 0);
    assert_contains(
        &run_unwrapped(&project, "run .", 0),
        &["Repeats the workload in web", "ok kill web"],
    );
}

#[test]
fn invalid_keys_are_rejected_with_their_line() {
    let project = nginx_directory("default-experiments-invalid", &[]);
    let exec = "phases: [{phase: a, for: 1s, steps: [{exec: {service: web, command: 'true', ";
    for (keys, error) in [
        ("requests: a.curl", "s.yaml:3: `requests` requires the default experiments"),
        ("experiments: all", "s.yaml:3"),
        ("experiments: default\nrequests: [a.curl]", "s.yaml:4: invalid entry of `requests`"),
        ("experiments: default\nworkload: {service: nope, command: a}", "s.yaml:4"),
        ("experiments: default\ninvariants: [recovers]", "only the last experiment"),
        ("experiments: default\nphases: [{phase: a, for: 1s, steps: [kill: web]}]", "add `for`"),
        ("workload: {service: web, command: 'true', tolerates_faults: true}", "that is repeated"),
        (&format!("{exec}every: 0s}}}}]}}]"), "at least 10ms"),
        (&format!("{exec}every: 1s, driver: serial}}}}]}}]"), "does not accept `driver`"),
    ] {
        write(&project, "s.yaml", &format!("{HEAD}{keys}\n"));
        expect_error(&project, "run s.yaml", &[error]);
    }

    write(&project, "s.yaml", &format!("{HEAD}experiments: default\n"));
    edit(&project, "docker-compose.yml", "ports: ['8080:80']", "");
    expect_error(&project, "run s.yaml", &["s.yaml:3", "no port for HTTP", "`workload:"]);
}

#[test]
fn only_experiment_saves_its_finding_and_selected_ones_keep_going() {
    let client = "clients: [{name: a, get: 'http://localhost:8080/', rate: 2/s}]\nphases:\n";
    let experiment = |verb: &str| {
        let steps = format!("steps: [{{{verb}: web, for: 1s}}]");
        format!("  - {{experiment: {verb}, for: 2s, {steps}, expect: {{success: 100%}}}}\n")
    };
    let text = format!("{HEAD}{client}{}", experiment("kill"));
    let project = nginx_directory("default-experiments-one", &[("s.yaml", &text)]);
    assert_contains(&run(&project, "run s.yaml", 1), &["squall/findings/s-kill.yaml"]);

    write(&project, "s.yaml", &(text + &experiment("stop") + &experiment("pause")));
    let line = "run s.yaml --experiment kill --experiment stop --keep-going";
    let text = run_unwrapped(&project, line, 1);
    assert!(
        text.contains("FAIL kill") && text.contains("FAIL stop") && !text.contains("pause"),
        "{text}"
    );
}

#[test]
fn library_runs_its_clients_and_checks_in_the_default_experiments() {
    let project = nginx_directory("default-experiments-library", &[]);
    let mut test = Test::compose(project.join("docker-compose.yml"));
    test.use_implementation("web", "emulator").default_experiments();
    test.client("user", "http://localhost:8080/");
    let set = test.try_run().unwrap().experiment_set.unwrap();
    assert!(set.experiments.iter().any(|it| it.name == "kill web"), "{set:?}");

    let mut strict = test.clone();
    strict.check("no errors", |run| assert!(run.record.requests.iter().all(|it| it.is_ok())));
    let Err(Failure::Seed(failed)) = strict.try_run() else { panic!("it must fail") };
    assert_eq!(failed.cause.unwrap().summary.experiments.len(), 1);

    let error = test.duration(secs(1)).try_run().unwrap_err().to_string();
    assert_contains(&error, &["Squall chooses the faults"]);
}
