//! End-to-end tests of the CLI's exit status, stdout and stderr.

use std::path::PathBuf;

use crate::common::{
    NGINX, assert_contains, combined, directory, edit, err, expect_error, expect_status,
    nginx_directory, out, out_json, squall, unwrapped, write,
};

const SCENARIO: &str = "# a comment
scenario: two
description: >
  Something happens. Then more of it.
system: {compose: docker-compose.yml}
phases: [{phase: p, for: 1s}]
";

#[test]
fn help_has_ten_commands_and_fits_on_one_screen() {
    let text = out(&expect_status(&directory("help"), "--help", 0));
    let section = text.split("Commands:\n").nth(1).unwrap().lines().take_while(|it| !it.is_empty());
    let names =
        Vec::from_iter(section.map(|line| line.split_whitespace().next().unwrap())).join(" ");
    assert_eq!(names, "run init sweep shrink why inspect compare report validate clean help");
    assert!(text.lines().count() <= 24, "{text}");

    let run = expect_status(&directory("help"), "run --help", 0);
    assert_contains(&out(&run), &["Examples:", "--allow-path", "254 invalid arguments"]);
    let shrink = expect_status(&directory("help"), "shrink --help", 0);
    assert_contains(&out(&shrink), &["Exit status:"]);
}

#[test]
fn invalid_arguments_exit_254() {
    let directory = directory("arguments");
    for (line, wanted) in [
        ("run x.yaml --seed seven", "invalid value 'seven' for '--seed <N>'"),
        ("run", "<FILE>"),
        ("run x.yaml --format xml", "possible values: text, json"),
        ("rum x.yaml", "unrecognized subcommand 'rum'"),
        ("", "Usage:"),
    ] {
        expect_error(&directory, line, &[wanted]);
    }
}

#[test]
fn invalid_input_is_reported_with_line_number() {
    let directory = directory("input");
    write(&directory, "typo.yaml", "scenario: x\nsystem: {compose: c.yml}\nphazes: []\n");
    write(&directory, "missing.yaml", SCENARIO);
    write(
        &directory,
        "odd.yaml",
        "scenario: x\nsystem:\n  compose: c.yml\n  use:\n    a: no-such-program\nphases: [{phase: p, for: 1s}]\n",
    );
    let cases: [(&str, &[&str]); 4] = [
        ("absent.yaml", &["error: absent.yaml: cannot read the scenario", "help: name a scenario"]),
        ("typo.yaml", &["error: typo.yaml:3: phazes: unknown key", "help: did you mean `phases`?"]),
        ("missing.yaml", &["error: missing.yaml:5: no Compose file `docker-compose.yml`"]),
        ("odd.yaml", &["error: odd.yaml:5: no implementation `no-such-program`"]),
    ];
    for (file, wanted) in cases {
        for command in ["run", "run --check-determinism", "validate"] {
            let wanted = if (file, command) == ("absent.yaml", "validate") { &[] } else { wanted };
            let text = expect_error(&directory, &format!("{command} {file}"), wanted);
            assert!(!text.contains('\u{1b}'), "no colours in a pipe");
        }
    }
}

#[test]
fn validate_detects_file_type() {
    let directory = directory("check");
    write(&directory, "unknown.txt", "x");
    write(&directory, "docker-compose.yml", "services:\n  a:\n    imagee: nginx\n");
    let parts = ["error: unknown.txt: unrecognized file type", "docker-compose.yml:3", "imagee"];
    expect_error(&directory, "validate unknown.txt docker-compose.yml", &parts);
    let files = [
        ("a b.conf", "server { listen 80; return 200; }\n", "an nginx configuration fragment"),
        (
            "b.conf",
            "global\nlisten l\n bind *:1\n server a 10.0.0.1:1\n",
            "an HAProxy configuration",
        ),
        ("g.conf", "listen_addresses = '*'\nmax_connections = 50\n", "a PostgreSQL configuration"),
    ];
    for (name, text, what) in files {
        write(&directory, name, text);
        let output = squall(&directory, &["validate", name]);
        assert!(out(&output).contains(&format!("{name}: {what}")), "{}", combined(&output));
    }
    write(&directory, "h.conf", "max_conections = 50\n");
    let text = err(&squall(&directory, &["validate", "h.conf"]));
    let expected = "h.conf:1: unrecognized configuration parameter \"max_conections\"\n    help: did you mean `max_connections`?";
    assert!(text.contains(expected), "{text}");
    write(&directory, "f.yml", "groups: [{name: a, rules: [{alert: Down}]}]\n");
    let text = err(&squall(&directory, &["validate", "f.yml"]));
    assert!(text.contains("`promtool check rules f.yml`"), "{text}");
}

#[test]
fn validate_with_supported_flag_lists_which_directives_are_supported() {
    let directory = directory("supported");
    let cases = [
        (
            "nginx",
            ["proxy_next_upstream supported", "ssl_* unsupported: the run does not cover TLS"],
        ),
        ("haproxy", ["server … backup supported", "global: daemon ignored"]),
        (
            "kubernetes",
            ["Deployment.spec.replicas supported", "PodSpec.containers[] see Container"],
        ),
    ];
    for (what, rows) in cases {
        let text = out(&expect_status(&directory, &format!("validate --supported {what}"), 0));
        let printed: Vec<String> = text.lines().map(unwrapped).collect();
        assert!(rows.iter().all(|row| printed.iter().any(|line| line == row)), "{rows:?}: {text}");
    }
}

/// Creates a directory with an nginx that returns a fixed response, and a scenario that requests
/// it.
fn web(name: &str, expect: &str) -> PathBuf {
    let scenario = format!(
        "scenario: web
system: {{compose: docker-compose.yml}}
clients: [{{name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 5s}}]
phases: [{{phase: all, for: 5s, expect: {{{expect}}}}}]"
    );
    let config = format!("worker_processes 4;\n{NGINX}");
    nginx_directory(name, &[("nginx.conf", &config), ("scenario.yaml", &scenario)])
}

#[test]
fn run_exit_status_matches_verdict() {
    for (name, expect, code, headline) in [
        (
            "passed",
            "success: 100%",
            0,
            "passed: web (web was emulated) [reads only; not simulated: worker_processes]\n",
        ),
        (
            "failed",
            "success: 0%",
            1,
            "failed: web (web was emulated): success in \"all\" was 100.0%",
        ),
        (
            "unknown",
            "backends: {a: 100%}",
            2,
            "inconclusive: web (web was emulated): cannot evaluate backend a",
        ),
    ] {
        let output = expect_status(&web(name, expect), "run scenario.yaml --verbose", code);
        let text = out(&output);
        assert!(text.contains(&format!("\n{headline}")), "{text}");
        assert!(text.contains("worker_processes ("), "{text}");
        assert!(text.contains("replay: squall run scenario.yaml --seed 1"), "{text}");
        assert!(!text.contains('\u{1b}'), "no colours in a pipe");
        assert_eq!(err(&output), "");
    }
}

#[test]
fn json_format_prints_only_json() {
    let directory = web("json", "success: 100%");
    let output = squall(&directory, &["run", "scenario.yaml", "--seed", "7", "--format", "json"]);
    let json = out_json(&output);
    assert_eq!((&json["scenario"], &json["seed"]), (&"web".into(), &7.into()));
    assert_eq!((&json["verdict"], &json["phases"][0]["requests"]), (&"passed".into(), &50.into()));
    assert_eq!(json["phases"][0]["by_status"]["200"], 50);
}

#[test]
fn check_determinism_flag_reports_success_when_both_runs_are_identical() {
    let directory = web("twice", "success: 100%");
    let output =
        expect_status(&directory, "run scenario.yaml --check-determinism --trace first.trace", 0);
    assert!(err(&output).starts_with("deterministic: "), "{}", err(&output));
    assert!(directory.join("first.trace").metadata().unwrap().len() > 0);
}

#[test]
fn unwritable_trace_path_exits_254() {
    let directory = web("trace", "success: 100%");
    let wanted = "error: no/such/directory: cannot write the file: there is no directory no/such";
    expect_error(&directory, "run scenario.yaml --trace no/such/directory", &[wanted]);
}

#[test]
fn validate_lists_ignored_settings() {
    let directory = web("good", "success: 100%");
    let output =
        expect_status(&directory, "validate scenario.yaml docker-compose.yml nginx.conf", 0);
    let text = out(&output);
    assert!(text.contains("scenario.yaml: the scenario web: 1 container, 1 phase, 5s"), "{text}");
    assert!(text.contains("docker-compose.yml: a Compose file: 1 container\n"), "{text}");
    assert!(text.contains("nginx.conf:1: `worker_processes` has no effect here"), "{text}");
}

#[test]
fn error_in_mounted_file_has_its_line_number() {
    let directory = web("mounted", "success: 100%");
    edit(&directory, "nginx.conf", "listen", "lisen");
    let scenario = "scenario: x\nsystem: {compose: docker-compose.yml, use: {web: emulator}}\nphases: [{phase: a, for: 1s}]";
    write(&directory, "scenario.yaml", scenario);
    expect_error(&directory, "run scenario.yaml", &["nginx.conf:5: "]);
}

#[test]
fn validate_accepts_standalone_nginx_config() {
    let directory = web("alone", "success: 100%");
    let output = expect_status(&directory, "validate nginx.conf", 0);
    assert!(out(&output).starts_with("nginx.conf: an nginx configuration"), "{}", out(&output));
    edit(&directory, "nginx.conf", "location", "locatoin");
    expect_error(&directory, "validate nginx.conf", &["error: nginx.conf:6: "]);
}

#[test]
fn validate_accepts_standalone_chaos_resource() {
    let directory = directory("faults");
    let good = "apiVersion: chaos-mesh.org/v1alpha1\nkind: PodChaos\nmetadata: {name: kill}\nspec:\n  action: pod-kill\n  mode: all\n  selector: {labelSelectors: {app: a}}\n";
    write(&directory, "kill.yaml", good);
    let output = expect_status(&directory, "validate kill.yaml", 0);
    assert_eq!(out(&output), "kill.yaml: faults: PodChaos kill\n");
    edit(&directory, "kill.yaml", "{labelSelectors: {app: a}}", "{}");
    let text = err(&expect_status(&directory, "validate kill.yaml", 254));
    assert!(text.contains("error: kill.yaml:7: the selector is empty"), "{text}");
}

#[test]
fn completions_and_man_pages_are_generated() {
    let directory = directory("manual");
    let text = out(&squall(&directory, &["completions", "bash"]));
    assert!(text.contains("--seeds") && text.contains("shrink"), "{text}");
    assert!(squall(&directory, &["man", "pages"]).status.success());
    assert!(directory.join("pages/squall-run.1").is_file());
}
