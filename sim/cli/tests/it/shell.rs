//! Tests of `squall inspect FILE --shell HOST` with piped commands.

use std::path::{Path, PathBuf};

use crate::common::{
    NGINX, assert_contains, combined, command, directory_with, expect_error, expect_status, out,
    output_with_input,
};

const COMPOSE: &str = "services:
  web:
    image: nginx:1.27
    x-squall: {use: emulator}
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

/// Runs `commands` in a shell on `host` and returns the output.
fn run_shell(directory: &Path, host: &str, commands: &str) -> String {
    let mut squall = command(directory, &["inspect", "scenario.yaml", "--shell", host]);
    let output = output_with_input(&mut squall, commands);
    assert_eq!(output.status.code(), Some(0), "{}", combined(&output));
    combined(&output)
}

#[test]
#[needs(GUESTS)]
fn interactive_shell_sees_the_network_clock_and_files_of_the_simulated_host() {
    let directory = system("shell");
    // Use bash's `/dev/tcp`, so that curl is not required.
    let get = "exec 3<>/dev/tcp/web/80; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3; echo\n";
    let commands = format!("{get}sleep 2; date\ncat /tmp/note; echo $COLOUR\nno-such-program\n");
    let text = run_shell(&directory, "box", &commands);
    let parts = [
        "\nhello\n",
        "Wed Jan  1 00:00:0",
        " UTC 2025\nkept\ngreen\nno-such-program: command not found. A shell",
        "note: a shell changes the run",
        "passed: web",
    ];
    assert_contains(&text, &parts);
    let text = run_shell(&directory, "web", "hostname; head -n 1 /etc/nginx/nginx.conf");
    assert_contains(&text, &["\nshell-web-1\nevents {}\n"]);
}

#[test]
#[needs(GUESTS)]
fn shell_on_client_host_reaches_published_ports() {
    let directory = system("shell-client");
    let commands = "exec 3<>/dev/tcp/localhost/8080 && echo connected";
    let text = run_shell(&directory, "load", commands);
    assert_contains(&text, &["\nconnected\n"]);
    let trace = |text: &str| Some(text.split_once(", trace ")?.1[..16].to_owned());
    assert_eq!(trace(&text), trace(&run_shell(&directory, "load", commands)));
}

#[test]
fn invalid_shell_options_are_reported() {
    let directory = system("shell-none");
    for (options, wanted) in [
        ("--shell bix", "no host `bix`\n    help: did you mean `box`?"),
        ("--shell box --at soon", "invalid value 'soon' for '--at <TIME>'"),
    ] {
        expect_error(&directory, &format!("inspect scenario.yaml {options}"), &[wanted]);
    }
    let parts = ["it is an option of `squall inspect`"];
    expect_error(&directory, "run scenario.yaml --shell box", &parts);
}

#[test]
#[needs(GUESTS)]
fn shell_after_the_end_of_the_run_is_inconclusive() {
    let directory = system("shell-late");
    let output = expect_status(&directory, "inspect scenario.yaml --shell box --at 60s", 2);
    assert_contains(&out(&output), &["the-shell-opens", "the run ended before"]);
}
