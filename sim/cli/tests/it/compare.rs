//! End-to-end tests of `squall compare`.

use std::path::{Path, PathBuf};

use crate::common::{
    NGINX, assert_contains, directory_with, expect_error, expect_status, out, out_json, read,
    squall, unwrapped, write,
};

const PROXY: &str = "events {}
http {
  upstream servers { server a; server b; }
  server {
    listen 80;
    location / {
      proxy_pass http://servers;
      proxy_connect_timeout 100ms;
    }
  }
}
";

/// A proxy in front of two servers.
const COMPOSE: &str = "services:
  a: {image: 'nginx:1.27', x-squall: {use: emulator}, volumes: ['./server.conf:/etc/nginx/nginx.conf:ro']}
  b: {image: 'nginx:1.27', x-squall: {use: emulator}, volumes: ['./server.conf:/etc/nginx/nginx.conf:ro']}
  web:
    image: nginx:1.27
    x-squall: {use: emulator}
    ports: ['8080:80']
    depends_on: [a, b]
    volumes: ['./proxy.conf:/etc/nginx/nginx.conf:ro']
";

const SCENARIO: &str = "scenario: kill
system: {compose: compose.yaml, use: {web: emulator}}
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 4/s, timeout: 5s}
phases:
  - {phase: both, for: 1s}
  - {phase: one, for: 1s, steps: [{at: 20ms, power_off: a}]}
invariants: [no-failed-request]
";

fn directory(name: &str) -> PathBuf {
    let files = [
        ("server.conf", NGINX),
        ("proxy.conf", PROXY),
        ("compose.yaml", COMPOSE),
        ("kill.yaml", SCENARIO),
    ];
    directory_with(&format!("compare-{name}"), &files)
}

/// Writes an edited copy of a file.
fn copy(directory: &Path, [file, target]: [&str; 2], [from, to]: [&str; 2]) {
    let text = read(directory, file);
    assert!(text.contains(from));
    write(directory, target, &text.replace(from, to));
}

/// Returns the command line that compares two versions of a file.
fn compare([old, new]: [&str; 2]) -> String {
    format!("compare --configs {old} {new} kill.yaml --seeds=0..11")
}

#[test]
fn comparing_configs_reports_the_latency_change_from_a_longer_timeout() {
    let directory = directory("found");
    let timeout = "proxy_connect_timeout 100ms";
    copy(&directory, ["proxy.conf", "slow.conf"], [timeout, "proxy_connect_timeout 2s"]);
    let text = out(&expect_status(&directory, &compare(["proxy.conf", "slow.conf"]), 1));
    let row = text.lines().find(|line| line.contains("max latency")).expect(&text);
    assert_contains(row, &["in \"one\"", "2.0", "+1.9", "11 of 11 seeds"]);
    assert!(!text.contains("\"both\""), "{text}");

    // Compare two Compose files, where NEW is the file in use.
    let off = "proxy_connect_timeout 100ms; proxy_next_upstream off";
    copy(&directory, ["proxy.conf", "off.conf"], [timeout, off]);
    copy(&directory, ["compose.yaml", "old/compose.yaml"], ["proxy.conf", "off.conf"]);
    let line = compare(["old/compose.yaml", "compose.yaml"]) + " --format json";
    let all = out_json(&expect_status(&directory, &line, 1));
    assert_eq!(all["place"], "compose.yaml");
    let check = &all["differences"]["checks"][0];
    assert_eq!(check["what"], "no-failed-request", "{all}");
    assert_eq!((&check["old"], &check["new"]), (&11.into(), &0.into()));
}

#[test]
fn comparing_configs_that_differ_only_in_a_comment_finds_no_difference() {
    let directory = directory("comment");
    copy(&directory, ["proxy.conf", "new/proxy.conf"], ["listen 80;", "listen 80; # as ever"]);
    let text = out(&expect_status(&directory, &compare(["proxy.conf", "new/proxy.conf"]), 0));
    assert!(text.contains("no significant difference over 11 seeds"), "{text}");
    assert!(text.contains("the event traces are identical"), "{text}");

    // The system uses neither version, but a file with the same name. Ignored settings are listed.
    copy(
        &directory,
        ["proxy.conf", "old/proxy.conf"],
        ["events {}", "worker_processes 4;\nevents {}"],
    );
    let text = out(&expect_status(&directory, &compare(["old/proxy.conf", "new/proxy.conf"]), 0));
    assert!(text.contains("both versions replace proxy.conf"), "{text}");
    let ignored = "not compared: worker_processes (old/proxy.conf:1)";
    assert!(text.contains(ignored), "{text}");
}

#[test]
fn comparing_configs_fails_if_they_are_identical_or_invalid() {
    let directory = directory("itself");
    copy(&directory, ["proxy.conf", "same/proxy.conf"], ["", ""]);
    copy(&directory, ["proxy.conf", "other.conf"], ["100ms", "2s"]);
    copy(&directory, ["proxy.conf", "third.conf"], ["100ms", "3s"]);
    copy(&directory, ["proxy.conf", "wrong.conf"], ["listen 80", "lisen 80"]);
    for (configs, wanted) in [
        (["proxy.conf", "same/proxy.conf"], "identical to `proxy.conf`"),
        (["other.conf", "third.conf"], "it uses compose.yaml, proxy.conf, server.conf"),
        (
            ["proxy.conf", "server.conf"],
            "the system under test uses both this configuration file and proxy.conf",
        ),
        (["proxy.conf", "gone.conf"], "gone.conf: no such file or directory"),
        (["proxy.conf", "same"], "same: a directory, but proxy.conf is a file"),
        (["proxy.conf", "wrong.conf"], "wrong.conf:5"),
    ] {
        expect_error(&directory, &compare(configs), &[wanted]);
    }
    let few = "compare --configs proxy.conf other.conf kill.yaml --seeds=0..10";
    expect_error(&directory, few, &["with fewer than 11 seeds"]);
}

#[test]
fn comparing_two_saved_runs_writes_an_html_report() {
    let directory = directory("records");
    copy(&directory, ["proxy.conf", "slow.conf"], ["100ms", "2s"]);
    copy(&directory, ["compose.yaml", "slow.yaml"], ["./proxy.conf", "./slow.conf"]);
    copy(&directory, ["kill.yaml", "kill-slow.yaml"], ["compose.yaml", "slow.yaml"]);
    for (scenario, record) in [("kill.yaml", "before.json"), ("kill-slow.yaml", "after.json")] {
        expect_status(&directory, &format!("run {scenario} --record {record}"), 0);
    }
    let text =
        out(&expect_status(&directory, "compare before.json after.json --html page.html", 1));
    assert!(text.contains("before") && unwrapped(&text).contains("max latency in “one”"), "{text}");
    let page = read(&directory, "page.html");
    assert_contains(&page, &["data-name=\"before\"", "data-name=\"after\"", "Differences"]);
    let same = squall(&directory, &["compare", "before.json", "before.json"]);
    assert_eq!((same.status.code(), out(&same).as_str()), (Some(0), "no significant difference\n"));
    let both = squall(&directory, &["compare", "before.json", "after.json", "--seeds", "0..20"]);
    assert_eq!(both.status.code(), Some(254), "--seeds does not apply to records");
}
