//! Tests that every command recognizes, keeps and accepts the same findings.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{
    assert_contains, edit, err, expect_error, expect_status, nginx_directory, out, out_json, read,
    run, squall, unwrapped, write,
};

const HEAD: &str = "scenario: s
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 2/s}]
invariants: [no-failed-request]
";

/// Both faults fail the same check with the same signature.
const EXPERIMENTS: &str = "phases:
  - {experiment: power, for: 3s, steps: [{power_off: web, for: 2s}], expect: {success: 100%}}
  - {experiment: kill, for: 3s, steps: [{kill: web, for: 2s}], expect: {success: 100%}}
  - {experiment: calm, for: 1s}
";

const POWER: &str = "squall/findings/s-power.yaml";

fn experiments(name: &str) -> PathBuf {
    let head = HEAD.replace("invariants: [no-failed-request]\n", "");
    let project = nginx_directory(name, &[("s.yaml", &(head + EXPERIMENTS))]);
    assert_contains(&run(&project, "run s.yaml", 1), &[POWER, "new: "]);
    project
}

fn set_steps(project: &Path, steps: &str) {
    write(project, "s.yaml", &format!("{HEAD}phases: [{{phase: a, for: 9s, steps: [{steps}]}}]"));
}

fn append(project: &Path, file: &str, line: &str) -> String {
    let text = read(project, file) + line + "\n";
    write(project, file, &text);
    text
}

fn count_findings(project: &Path) -> usize {
    project.join("squall/findings").read_dir().unwrap().count()
}

#[test]
fn accepted_experiment_is_known_and_the_later_ones_still_run() {
    let project = experiments("accepted-experiment");
    append(&project, POWER, "accepted: there is one replica");
    let text = run(&project, "run s.yaml", 1);
    assert_contains(&text, &["known power", "FAIL  kill", "there is one replica"]);
    assert_contains(&run(&project, "sweep s.yaml --seeds 0..2", 1), &["ONGOING ", "KNOWN "]);

    append(&project, "squall/findings/s-kill.yaml", "accepted: so is this");
    assert_contains(&run(&project, "run s.yaml", 0), &["known kill", "passed: 3 experiments"]);
    assert_contains(&run(&project, "sweep s.yaml --seeds 0..2", 0), &["2 of 6 runs; so is this"]);
    run(&project, "run s.yaml --record r.json", 0);
    run(&project, "run r.json", 0);
    run(&project, &format!("run {POWER}"), 1);

    edit(&project, POWER, "there is one replica", "false");
    let output = expect_status(&project, "run s.yaml", 1);
    assert_contains(&err(&output), &["s-power.yaml", "`accepted` needs a reason"]);
}

#[test]
fn accepted_finding_applies_to_a_renamed_experiment_and_is_listed_if_it_does_not_occur() {
    let phases = "phases: [{experiment: power, for: 3s, steps: [{power_off: web, for: 2s}]}, {experiment: calm, for: 1s}]";
    let project = nginx_directory("accepted-renamed", &[("s.yaml", &format!("{HEAD}{phases}"))]);
    run(&project, "run s.yaml", 1);
    append(&project, POWER, "accepted: there is one replica");
    edit(&project, "s.yaml", "experiment: power", "experiment: outage");
    assert_contains(&run(&project, "sweep s.yaml --seeds 0..1", 0), &["KNOWN "]);

    edit(&project, "s.yaml", "{power_off: web, for: 2s}", "");
    assert_contains(
        &run(&project, "run s.yaml", 0),
        &["s-power.yaml: is accepted, and did not occur"],
    );
}

#[test]
fn run_reports_a_finding_that_no_longer_fails() {
    let phases =
        "phases: [{experiment: a, for: 1s, expect: {success: 100%}}, {experiment: b, for: 1s}]";
    let head = HEAD.replace("8080/'", "8080/a'");
    let project = nginx_directory("findings-fixed", &[("s.yaml", &(head + phases))]);
    edit(&project, "nginx.conf", "location", "location /a { return 500; } location");
    run(&project, "run s.yaml", 1);

    edit(&project, "nginx.conf", "return 500", "return 200");
    assert_contains(&run(&project, "run s.yaml", 0), &["s-a.yaml: no longer fails"]);
}

#[test]
fn finding_applies_only_with_its_compose_files() {
    let project = experiments("other-files");
    append(&project, POWER, "accepted: there is one replica");
    write(&project, "more.yml", "services: {web: {environment: {A: b}}}");
    assert_contains(
        &run(&project, "run s.yaml -f more.yml", 1),
        &["FAIL  power", "s-power-2.yaml"],
    );
    assert_contains(&run(&project, "run s.yaml -f more.yml", 1), &["ongoing: "]);
}

#[test]
fn accepted_finding_hides_no_failure_after_another_fault_or_of_another_check() {
    const POWER_OFF: &str = "{at: 1s, power_off: web, for: 2s}";
    let project = nginx_directory("accepted-faults", &[(POWER, "")]);
    set_steps(&project, POWER_OFF);
    run(&project, "run s.yaml --record r.json", 1);
    run(&project, &format!("shrink s.yaml --max-runs 0 --output {POWER}"), 1);
    append(&project, POWER, "accepted: there is one replica");
    run(&project, "why r.json", 0);

    for (steps, status) in [
        (POWER_OFF.to_owned(), 0),
        ("{at: 4s, power_off: web, for: 3s}".to_owned(), 0),
        (format!("{POWER_OFF}, {{at: 5s, pause: web, for: 600ms}}"), 0),
        ("{at: 1s, kill: web, for: 2s}".to_owned(), 1),
        (format!("{POWER_OFF}, {{at: 5s, kill: web, for: 2s}}"), 1),
    ] {
        set_steps(&project, &steps);
        let text = run(&project, "run s.yaml", status);
        assert_eq!(text.contains("known: no-failed-request"), status == 0, "{steps}: {text}");
    }

    // Shrinking keeps the fault that is not accepted.
    run(&project, "shrink s.yaml", 1);
    let shrunk = read(&project, "s-shrunk.yaml");
    assert!(shrunk.contains("kill: web") && !shrunk.contains("power_off"), "{shrunk}");

    // The check also fails without a fault.
    set_steps(&project, POWER_OFF);
    edit(
        &project,
        "s.yaml",
        "2/s}]",
        "2/s}, {name: b, get: 'http://localhost:8080/b', rate: 2/s}]",
    );
    edit(&project, "nginx.conf", "location", "location /b { return 500; } location");
    run(&project, "run s.yaml", 1);

    // The check also fails in an earlier experiment of the series.
    let kill = "{experiment: kill, for: 3s, steps: [{kill: web, for: 2s}]}";
    let power = format!("{{experiment: power, for: 4s, steps: [{POWER_OFF}]}}");
    write(&project, "s.yaml", &format!("{HEAD}phases: [{kill}, {power}]"));
    run(&project, "run s.yaml --experiment power", 0);
    run(&project, "run s.yaml --experiment kill --experiment power", 1);

    set_steps(&project, POWER_OFF);
    edit(&project, "s.yaml", "for: 9s,", "for: 9s, expect: {success: 100%},");
    let text = run(&project, "run s.yaml --record r.json", 1);
    assert_contains(&text, &["success", "known: no-failed-request"]);
    assert_contains(&run(&project, "run r.json", 1), &["known: no-failed-request"]);
}

#[test]
fn accepted_finding_does_not_cover_another_service() {
    let project = nginx_directory("accepted-service", &[(POWER, "")]);
    let other = "  other: {image: nginx, x-squall: {use: emulator}, ports: ['8081:80']}";
    append(&project, "docker-compose.yml", other);
    let with_target = |target: &str| {
        set_steps(&project, &format!("{{at: 1s, power_off: {target}, for: 2s}}"));
        edit(
            &project,
            "s.yaml",
            "2/s}]",
            "2/s}, {name: b, get: 'http://localhost:8081/', rate: 2/s}]",
        );
    };
    with_target("web");
    run(&project, &format!("shrink s.yaml --max-runs 0 --output {POWER}"), 1);
    append(&project, POWER, "accepted: there is one replica");

    for (target, status) in [("web", 0), ("other", 1), ("[web, other]", 1)] {
        with_target(target);
        run(&project, "run s.yaml", status);
    }
}

#[test]
fn accepted_partition_of_one_link_applies_to_a_step_with_several() {
    let project = nginx_directory("accepted-link", &[(POWER, "")]);
    for service in ["a", "b"] {
        let line = format!("  {service}: {{image: nginx, x-squall: {{use: emulator}}}}");
        append(&project, "docker-compose.yml", &line);
    }
    let with_peers = |peers: &str| {
        set_steps(
            &project,
            &format!("{{at: 1s, partition: {{between: web, and: [{peers}]}}, for: 7s}}"),
        );
        edit(&project, "s.yaml", "2/s}]", "2/s, timeout: 1s}]");
    };
    edit(&project, "docker-compose.yml", "    ports", "    depends_on: [a, b]\n    ports");
    edit(&project, "nginx.conf", "return 200 \"hello\"", "proxy_pass http://a");
    with_peers("a");
    run(&project, &format!("shrink s.yaml --max-runs 0 --output {POWER}"), 1);
    append(&project, POWER, "accepted: there is one replica");

    for (peers, status) in [("a, b", 0), ("a, load", 1)] {
        with_peers(peers);
        run(&project, "run s.yaml", status);
    }
}

#[test]
fn failure_is_not_accepted_if_its_control_ends_before_the_experiment() {
    let project = nginx_directory("accepted-early-control", &[(POWER, "")]);
    set_steps(&project, "{at: 1s, power_off: web, for: 2s}");
    run(&project, &format!("shrink s.yaml --max-runs 0 --output {POWER}"), 1);
    append(&project, POWER, "accepted: there is one replica");

    // The first experiment passes only with the accepted fault.
    let first =
        "{experiment: a, for: 3s, steps: [{power_off: web, for: 2s}], expect: {success: < 90%}}";
    let both = "{experiment: b, for: 6s, steps: [{power_off: web, for: 1s}, {at: 3s, kill: web, for: 1s}]}";
    write(&project, "s.yaml", &format!("{HEAD}phases: [{first}, {both}]"));
    let text = run(&project, "run s.yaml --experiment a --experiment b", 1);
    assert!(!text.contains("known"), "{text}");
}

#[test]
fn unexpected_response_can_be_accepted() {
    let scenario = "scenario: s
system: {compose: docker-compose.yml}
clients: [{name: load, flow: [{get: {url: 'http://localhost:8080/', expect: {body: hello}}}], rate: 2/s}]
phases: [{phase: a, for: 3s, steps: [{at: 1s, for: 1s, http: {target: web, port: 80, side: response, replace: {body: other}}}]}]";
    let project = nginx_directory("accepted-flow", &[("s.yaml", scenario), (POWER, "")]);
    run(&project, &format!("shrink s.yaml --max-runs 0 --output {POWER}"), 1);
    append(&project, POWER, "accepted: the proxy may do that");
    assert_contains(&run(&project, "run s.yaml", 0), &["known: "]);
}

#[test]
fn acceptance_covers_only_a_failure_of_about_the_saved_size() {
    let project = nginx_directory("accepted-size", &[(POWER, "")]);
    let api = "    depends_on: [api]\n  api: {image: nginx, x-squall: {use: emulator}}\n  \
               spare: {image: nginx, x-squall: {use: emulator}}";
    append(&project, "docker-compose.yml", api);
    let upstream = "upstream u { server api fail_timeout=1s; server spare:81; } server {";
    edit(&project, "nginx.conf", "server {", upstream);
    edit(&project, "nginx.conf", "return 200 \"hello\"", "proxy_pass http://u");
    set_steps(&project, "{at: 1s, kill: api, for: 1s}");
    run(&project, &format!("shrink s.yaml --output {POWER}"), 1);
    append(&project, POWER, "accepted: there is one replica");
    run(&project, "run s.yaml", 0);

    edit(&project, "nginx.conf", "fail_timeout=1s", "fail_timeout=7s");
    for line in ["run s.yaml", "sweep s.yaml --seeds 0..1"] {
        let text = unwrapped(&run(&project, line, 1));
        assert_contains(
            &text,
            &["not accepted: the failure reaches", "has `size: ", &format!("`any` in {POWER}")],
        );
    }
    let size = read(&project, POWER).lines().find(|it| it.contains("size:")).unwrap().to_owned();
    // The size of another fault's finding does not apply.
    let other =
        read(&project, POWER).replace(&size, "  size: any").replace("kill: api", "pause: spare");
    write(&project, "squall/findings/other.yaml", &other);
    set_steps(&project, "{at: 1s, kill: api, for: 1s}, {at: 1s, pause: spare, for: 100ms}");
    assert_contains(&run(&project, "run s.yaml", 1), &["not accepted"]);

    // A size that cannot be saved would grow with the failure.
    edit(&project, POWER, &size, "  # no size");
    assert_contains(&unwrapped(&run(&project, "run s.yaml", 1)), &["cannot update", "has no size"]);
    edit(&project, POWER, "  # no size", "  size: 5s");
    run(&project, "run s.yaml", 0);
}

#[test]
fn concurrent_commands_save_a_finding_once() {
    for line in ["run s.yaml", "sweep s.yaml --experiment power --seeds 0..1 --shrink"] {
        let project = experiments("findings-concurrent");
        fs::remove_dir_all(project.join("squall")).unwrap();
        std::thread::scope(|scope| {
            for _ in 0..3 {
                scope.spawn(|| assert_contains(&run(&project, line, 1), &["squall/findings/"]));
            }
        });
        assert_eq!(count_findings(&project), 1, "{line}");
    }
}

#[test]
fn finding_of_an_experiment_that_another_has_replaced_is_ongoing() {
    let project = experiments("findings-replaced");
    let other = "  other: {image: nginx, x-squall: {use: emulator}}";
    append(&project, "docker-compose.yml", other);
    let head = format!("{HEAD}phases: [{{experiment: calm, for: 1s}}, ");
    write(
        &project,
        "s.yaml",
        &(head + "{experiment: power, for: 3s, steps: [{power_off: web, for: 2s}]}]"),
    );
    fs::remove_file(project.join(POWER)).unwrap();
    run(&project, "run s.yaml", 1);
    edit(&project, POWER, "power_off: web", "power_off: other");
    edit(&project, POWER, "experiment: power", "experiment: gone");
    assert_contains(&run(&project, "run s.yaml", 1), &[&format!("ongoing: {POWER}")]);

    edit(&project, POWER, "experiment: gone", "experiment: power");
    assert_contains(&run(&project, "run s.yaml", 1), &["new: "]);
}

#[test]
fn startup_failure_is_saved_once() {
    let project =
        nginx_directory("findings-startup", &[("s.yaml", &format!("{HEAD}{EXPERIMENTS}"))]);
    edit(&project, "s.yaml", "calm, for: 1s", "pause, for: 2s, steps: [{pause: web, for: 1s}]");
    append(&project, "docker-compose.yml", "    healthcheck: {test: 'exit 1', interval: 1s}");
    assert_contains(&run(&project, "run s.yaml", 1), &["new: "]);
    assert_contains(&run(&project, "run s.yaml", 1), &["ongoing: "]);
    assert_eq!(count_findings(&project), 1);
}

#[test]
fn findings_with_one_signature_are_ongoing_while_it_occurs() {
    let project = nginx_directory("findings-one-signature", &[(POWER, "")]);
    for fault in ["power_off", "kill"] {
        set_steps(&project, &format!("{{at: 1s, {fault}: web, for: 2s}}"));
        let output = format!("squall/findings/{fault}.yaml");
        run(&project, &format!("shrink s.yaml --max-runs 0 --output {output}"), 1);
    }
    let text = run(&project, "sweep s.yaml --seeds 2..4 --shard 1/2", 1);
    assert_eq!(text.matches("ONGOING ").count(), 2, "{text}");
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
#[ignore = "takes half a minute"]
fn finding_is_stale_if_discovery_has_dropped_its_request() {
    let project = crate::why::orders("dropped", "lost-update", &["api"]);
    let run = |command: &str| {
        let mut words = Vec::from_iter(command.split(' '));
        words.extend(["--experiment", "no faults, 4 concurrent writers"]);
        unwrapped(&out(&squall(&project, &words)))
    };
    fs::create_dir_all(project.join("squall/findings")).unwrap();
    run("shrink . --max-runs 0 --output squall/findings/a.yaml");
    edit(&project, "compose.yaml", "lost-update", "none");
    assert_contains(&run("sweep . --seeds 0..1"), &["UNSEEN", "its failure rate is unknown"]);

    edit(&project, "app.py", "\"/orders\"", "\"/items\"");
    assert_contains(&run("sweep . --seeds 0..1"), &["the scenario or the options have changed"]);
}

#[test]
fn no_command_replaces_a_saved_scenario() {
    let project = experiments("findings-kept");
    run(&project, "sweep s.yaml --seeds 0..1 --shrink", 1);
    let measured = read(&project, POWER);
    assert_contains(&measured, &["failed: 10"]);
    assert_contains(&run(&project, "run s.yaml", 1), &[&format!("ongoing: {POWER}")]);
    assert_eq!(read(&project, POWER), measured);

    edit(&project, POWER, "failed: 10", "failed: 1");
    append(&project, POWER, "# ticket 4711");
    run(&project, "sweep s.yaml --seeds 0..1 --shrink", 1);
    assert_eq!(read(&project, POWER), measured + "# ticket 4711\n");

    edit(&project, POWER, "failed: 10", "failed: 1 # too few");
    let edited = read(&project, POWER);
    let output = expect_status(&project, "sweep s.yaml --seeds 0..1 --shrink", 1);
    assert_contains(&err(&output), &["has comments", "\"failed\":10"]);
    expect_error(&project, &format!("shrink {POWER} --output {POWER}"), &["--force"]);
    assert_eq!(count_findings(&project), 1);

    // Another bug in the same experiment gets its own file.
    edit(&project, "s.yaml", "{success: 100%}", "{max_latency: < 1us}");
    assert_contains(&run(&project, "run s.yaml", 1), &["s-power-2.yaml"]);
    assert_eq!(read(&project, POWER), edited);

    run(&project, &format!("shrink {POWER} --output {POWER} --force --max-runs 0"), 1);
    assert_contains(&read(&project, POWER), &["Shrunk from", "source: s.yaml"]);
}

#[test]
fn run_reports_a_finding_whose_check_was_removed_or_that_only_a_sweep_has_found() {
    let project = experiments("findings-run");
    let passing = read(&project, "s.yaml").replace(", expect: {success: 100%}", "");
    write(&project, "s.yaml", &passing);
    assert_contains(&run(&project, "run s.yaml", 0), &["the scenario or the options have changed"]);

    set_steps(&project, "{at: 1s, kill: web, for: 2s}");
    run(&project, "shrink s.yaml --max-runs 0 --output squall/findings/swept.yaml", 1);
    write(&project, "s.yaml", &passing);
    assert_contains(&run(&project, "run s.yaml", 1), &["ongoing: squall/findings/swept.yaml"]);
    assert_eq!(count_findings(&project), 2);

    edit(&project, "squall/findings/swept.yaml", "kill: web", "kill: renamed");
    assert_contains(&run(&project, "run s.yaml", 0), &["swept.yaml: cannot run: "]);
}

#[test]
fn findings_are_neither_read_nor_saved_through_a_symlink_that_leaves_the_project() {
    let project = experiments("findings-symlink");
    let outside = tempfile::tempdir().unwrap();
    write(&project, ".squall-root", "");
    fs::remove_dir_all(project.join("squall/findings")).unwrap();
    std::os::unix::fs::symlink(outside.path(), project.join("squall/findings")).unwrap();
    for line in ["run s.yaml", "sweep s.yaml --seeds 0..1 --shrink"] {
        assert_contains(
            &err(&expect_status(&project, line, 1)),
            &["symlink that leaves its project"],
        );
    }
    assert_eq!(outside.path().read_dir().unwrap().count(), 0);
}

#[test]
fn failure_in_the_first_experiment_of_a_series_is_saved_with_the_same_trace() {
    let head = HEAD.replace("invariants: [no-failed-request]\n", "");
    let phases = EXPERIMENTS
        .replacen("power_off", "kill", 1)
        .replace("1s}\n", "3s, steps: [power_off: web]}");
    let project = nginx_directory("findings-first", &[("s.yaml", &(head + &phases))]);
    let json = out_json(&expect_status(&project, "run s.yaml --format json", 1));
    let trace = json["run"]["trace_hash"].as_str().unwrap();

    assert!(!read(&project, POWER).contains("experiment: calm"));
    run(&project, &format!("run {POWER} --expect-trace {trace}"), 1);
}

#[test]
fn sweep_verifies_the_fix_of_a_built_in_check_that_run_has_saved() {
    // nginx exits if it cannot resolve its upstream at startup.
    let scenario = "scenario: s
system: {compose: docker-compose.yml}
clients: [{name: load, get: 'http://localhost:8080/', rate: 1/s}]
phases:
  - {experiment: reboot, for: 5s, steps: [{kill: api, for: 4s}, {at: 2s, restart: web}]}
  - {experiment: calm, for: 1s}";
    let project = nginx_directory("findings-built-in", &[("s.yaml", scenario)]);
    let api = "    depends_on: [api]\n  api: {image: nginx, x-squall: {use: emulator}}";
    append(&project, "docker-compose.yml", api);
    edit(&project, "nginx.conf", "location", "location /api { proxy_pass http://api; } location");
    assert_contains(&run(&project, "run s.yaml", 1), &["new: "]);

    edit(&project, "docker-compose.yml", "    depends_on", "    restart: always\n    depends_on");
    assert_contains(&run(&project, "run s.yaml", 0), &["no longer fails"]);
    let text = run(&project, "sweep s.yaml --seeds 0..80 --shard 0/80", 0);
    assert_contains(&text, &["FIXED    services-recover"]);
}
