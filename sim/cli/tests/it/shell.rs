//! Tests of `squall inspect FILE --shell HOST` with piped commands.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use crate::common::{
    NGINX, combined, command, directory_with, err, had_real_programs, out, squall,
};

const COMPOSE: &str = "services:
  web:
    image: nginx:1.27
    ports: ['8080:80']
    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']
  box:
    image: example/box
    environment: {COLOUR: green}
";

/// nginx is emulated, and `box` is a guest that writes a file.
const SCENARIO: &str = "scenario: web
system:
  compose: docker-compose.yml
  use: {box: {run: [sh, -c, 'echo kept > /tmp/note; exec sleep 1000']}}
clients:
  - {name: load, get: 'http://localhost:8080/', rate: 10/s, timeout: 5s}
phases:
  - {phase: all, for: 5s, expect: {success: 100%}}
";

fn system(name: &str) -> PathBuf {
    let files =
        [("nginx.conf", NGINX), ("docker-compose.yml", COMPOSE), ("scenario.yaml", SCENARIO)];
    directory_with(name, &files)
}

/// Runs `commands` in a shell on `host` and returns the output, or an empty string if guests are
/// unavailable.
fn typed(directory: &Path, host: &str, commands: &str) -> String {
    let mut squall = command(directory, &["inspect", "scenario.yaml", "--shell", host])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = squall.stdin.take().unwrap();
    input.write_all(commands.as_bytes()).unwrap();
    drop(input);
    let output = squall.wait_with_output().unwrap();
    if !had_real_programs(&output) {
        return String::new();
    }
    assert_eq!(output.status.code(), Some(0), "{}", combined(&output));
    combined(&output)
}

fn assert_contains_all(text: &str, output: &[&str]) {
    for output in output {
        assert!(text.is_empty() || text.contains(output), "no `{output}` in\n{text}");
    }
}

#[test]
fn interactive_shell_sees_the_network_clock_and_files_of_the_simulated_host() {
    let directory = system("shell");
    // Use bash's `/dev/tcp`, so that curl is not required.
    let get = "exec 3<>/dev/tcp/web/80; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3; echo\n";
    let text = typed(
        &directory,
        "box",
        &format!("{get}sleep 2; date\ncat /tmp/note; echo $COLOUR\nno-such-program\n"),
    );
    assert_contains_all(
        &text,
        &[
            "\nhello\n",
            "Wed Jan  1 00:00:0",
            " UTC 2025\nkept\ngreen\nno-such-program: command not found. A shell",
            "note: a shell changes the run",
            "passed: web",
        ],
    );
    let text = typed(&directory, "web", "hostname; head -n 1 /etc/nginx/nginx.conf");
    assert_contains_all(&text, &["\nshell-web-1\nevents {}\n"]);
}

#[test]
fn shell_on_client_host_reaches_published_ports() {
    let directory = system("shell-client");
    let commands = "exec 3<>/dev/tcp/localhost/8080 && echo connected";
    let text = typed(&directory, "load", commands);
    assert_contains_all(&text, &["\nconnected\n"]);
    let trace = |text: &str| Some(text.split_once(", trace ")?.1[..16].to_owned());
    assert_eq!(trace(&text), trace(&typed(&directory, "load", commands)));
}

#[test]
fn invalid_shell_options_are_reported() {
    let directory = system("shell-none");
    let cases: [(&[&str], &str); 2] = [
        (&["--shell", "bix"], "no host `bix`\n    help: did you mean `box`?"),
        (&["--shell", "box", "--at", "soon"], "invalid value 'soon' for '--at <TIME>'"),
    ];
    for (options, wanted) in cases {
        let output = squall(&directory, &[&["inspect", "scenario.yaml"], options].concat());
        assert_eq!(output.status.code(), Some(254), "{options:?}");
        assert!(err(&output).contains(wanted), "{options:?}: {}", err(&output));
    }
    let removed = squall(&directory, &["run", "scenario.yaml", "--shell", "box"]);
    assert_contains_all(&err(&removed), &["it is an option of `squall inspect`"]);
    let late = ["inspect", "scenario.yaml", "--shell", "box", "--at", "01:00"];
    let output = squall(&directory, &late);
    assert_eq!(output.status.code(), Some(2), "{}", out(&output));
    assert_contains_all(&out(&output), &["the-shell-opens", "the run ended before"]);
}
