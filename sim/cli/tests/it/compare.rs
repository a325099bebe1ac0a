//! End-to-end tests of `squall compare`.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::{self, NGINX, err, expect_status, out, read, squall, write};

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

/// Creates a system with a proxy in front of two servers, one of which is killed.
fn directory(name: &str) -> PathBuf {
    let directory = common::directory(&format!("compare-{name}"));
    write(&directory, "server.conf", NGINX);
    write(&directory, "proxy.conf", PROXY);
    let server = |name: &str| {
        format!(
            "  {name}:\n    image: nginx:1.27\n    volumes: ['./server.conf:/etc/nginx/nginx.conf:ro']\n"
        )
    };
    write(
        &directory,
        "compose.yaml",
        &format!(
            "services:\n{}{}  web:\n    image: nginx:1.27\n    ports: ['8080:80']\n    depends_on: [a, b]\n    volumes: ['./proxy.conf:/etc/nginx/nginx.conf:ro']\n",
            server("a"),
            server("b")
        ),
    );
    write(
        &directory,
        "kill.yaml",
        "scenario: kill
system: {compose: compose.yaml, use: {web: emulator}}
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 20/s, timeout: 5s}
phases:
  - {phase: both, for: 1s}
  - {phase: one, for: 3s, steps: [{at: 20ms, power_off: a}]}
invariants: [no-failed-request]
",
    );
    directory
}

/// Writes an edited copy of a file.
fn edit(directory: &Path, [file, copy]: [&str; 2], [from, to]: [&str; 2]) {
    let text = read(directory, file);
    assert!(text.contains(from));
    write(directory, copy, &text.replace(from, to));
}

fn compare(directory: &Path, configs: [&str; 2], more: &[&str]) -> (i32, String, String) {
    let mut args = vec!["compare", "--configs", configs[0], configs[1], "kill.yaml"];
    args.extend(["--seeds=0..11"].iter().filter(|_| more.is_empty()));
    args.extend(more);
    let output = squall(directory, &args);
    (output.status.code().unwrap(), out(&output), err(&output))
}

#[test]
fn comparing_configs_reports_the_latency_change_from_a_longer_timeout() {
    let directory = directory("found");
    let timeout = "proxy_connect_timeout 100ms";
    edit(&directory, ["proxy.conf", "slow.conf"], [timeout, "proxy_connect_timeout 2s"]);
    let (status, text, error) = compare(&directory, ["proxy.conf", "slow.conf"], &[]);
    assert_eq!(status, 1, "{text}{error}");
    let stall = text.lines().find(|line| line.contains("max latency"));
    let stall = stall.unwrap_or_default();
    for part in ["in \"one\"", "2.0", "+1.9", "11 of 11 seeds"] {
        assert!(stall.contains(part), "{part}: {text}");
    }
    assert!(!text.contains("\"both\""), "{text}");

    // Compare two Compose files, where NEW is the file in use.
    let off = "proxy_connect_timeout 100ms; proxy_next_upstream off";
    edit(&directory, ["proxy.conf", "off.conf"], [timeout, off]);
    edit(&directory, ["compose.yaml", "old/compose.yaml"], ["proxy.conf", "off.conf"]);
    let (status, text, _) = compare(
        &directory,
        ["old/compose.yaml", "compose.yaml"],
        &["--format", "json", "--seeds=0..11"],
    );
    assert_eq!(status, 1, "{text}");
    let all: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(all["place"], "compose.yaml");
    let check = &all["differences"]["checks"][0];
    assert_eq!(check["what"], "no-failed-request", "{text}");
    assert_eq!((&check["old"], &check["new"]), (&11.into(), &0.into()));
}

#[test]
fn comparing_configs_that_differ_only_in_a_comment_finds_no_difference() {
    let directory = directory("comment");
    edit(&directory, ["proxy.conf", "new/proxy.conf"], ["listen 80;", "listen 80; # as ever"]);
    let (status, text, error) = compare(&directory, ["proxy.conf", "new/proxy.conf"], &[]);
    assert_eq!(status, 0, "{text}{error}");
    assert!(text.contains("no significant difference over 11 seeds"), "{text}");
    assert!(text.contains("the event traces are identical"), "{text}");

    // The system uses neither version, but a file with the same name. Ignored settings are listed.
    edit(
        &directory,
        ["proxy.conf", "old/proxy.conf"],
        ["events {}", "worker_processes 4;\nevents {}"],
    );
    let (status, text, error) = compare(&directory, ["old/proxy.conf", "new/proxy.conf"], &[]);
    assert_eq!(status, 0, "{text}{error}");
    assert!(text.contains("both versions replace proxy.conf"), "{text}");
    let ignored = "not compared: worker_processes (old/proxy.conf:1)";
    assert!(text.contains(ignored), "{text}");
}

#[test]
fn comparing_configs_fails_if_they_are_identical_or_invalid() {
    let directory = directory("itself");
    edit(&directory, ["proxy.conf", "same/proxy.conf"], ["", ""]);
    edit(&directory, ["proxy.conf", "other.conf"], ["100ms", "2s"]);
    edit(&directory, ["proxy.conf", "third.conf"], ["100ms", "3s"]);
    edit(&directory, ["proxy.conf", "wrong.conf"], ["listen 80", "lisen 80"]);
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
        let (status, text, error) = compare(&directory, configs, &[]);
        assert_eq!((status, &*text), (254, ""), "{configs:?}: {error}");
        assert!(error.contains(wanted), "{configs:?}: {error}");
    }
    let few = compare(&directory, ["proxy.conf", "other.conf"], &["--seeds=0..10"]);
    assert!(few.2.contains("with fewer than 11 seeds"), "{}", few.2);
}

#[test]
fn comparing_two_saved_runs_writes_an_html_report() {
    let directory = directory("records");
    edit(&directory, ["proxy.conf", "slow.conf"], ["100ms", "2s"]);
    edit(&directory, ["compose.yaml", "slow.yaml"], ["./proxy.conf", "./slow.conf"]);
    edit(&directory, ["kill.yaml", "kill-slow.yaml"], ["compose.yaml", "slow.yaml"]);
    for (scenario, record) in [("kill.yaml", "before.json"), ("kill-slow.yaml", "after.json")] {
        expect_status(&directory, &format!("run {scenario} --record {record}"), 0);
    }
    let compared = expect_status(&directory, "compare before.json after.json --html page.html", 1);
    let text = out(&compared);
    assert!(text.contains("before") && text.contains("max latency   in “one”"), "{text}");
    let page = read(&directory, "page.html");
    for part in ["data-name=\"before\"", "data-name=\"after\"", "Differences"] {
        assert!(page.contains(part), "no {part}");
    }
    let same = squall(&directory, &["compare", "before.json", "before.json"]);
    assert_eq!((same.status.code(), out(&same).as_str()), (Some(0), "no significant difference\n"));
    let both = squall(&directory, &["compare", "before.json", "after.json", "--seeds", "0..20"]);
    assert_eq!(both.status.code(), Some(254), "--seeds does not apply to records");
}
