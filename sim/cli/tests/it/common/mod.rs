//! Test helpers for running the `squall` binary in a fresh directory.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use squall_container::values::split_args;

/// An nginx configuration that returns a fixed response.
pub(crate) const NGINX: &str = "events {}\nhttp {\n  server {\n    listen 80;\n    location / { return 200 \"hello\"; }\n  }\n}\n";

/// A Compose file whose service `web` runs nginx with `./nginx.conf`, published on port 8080.
pub(crate) const NGINX_COMPOSE: &str = "services:
  web:
    image: nginx:1.27
    x-squall: {use: emulator}
    container_name: web
    ports: ['8080:80']
    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']
";

/// Creates an empty directory for one test.
pub(crate) fn directory(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    // Remove leftovers from an earlier test run.
    drop(fs::remove_dir_all(&path));
    fs::create_dir_all(&path).unwrap();
    path
}

/// Creates a directory for one test, with these paths and contents.
pub(crate) fn directory_with(name: &str, files: &[(&str, &str)]) -> PathBuf {
    let directory = directory(name);
    files.iter().for_each(|(file, text)| write(&directory, file, text));
    directory
}

/// Creates a directory for one test, with [`NGINX_COMPOSE`] as `docker-compose.yml`, its
/// configuration, and these further files.
pub(crate) fn nginx_directory(name: &str, files: &[(&str, &str)]) -> PathBuf {
    let system = [("docker-compose.yml", NGINX_COMPOSE), ("nginx.conf", NGINX)];
    directory_with(name, &[&system[..], files].concat())
}

/// Adds the program of `http.c` to a project. A service mounts it with `./http:/usr/local/bin/http`.
pub(crate) fn add_http_program(project: &Path) {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/common/http.c");
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("guest-programs/http");
    squall_testing::compile(&source, &program);
    // Executing a copy fails with ETXTBSY while a concurrently forked process has it open.
    fs::hard_link(program, project.join("http")).unwrap();
}

/// Writes a file, and creates its parent directories.
pub(crate) fn write(directory: &Path, file: &str, text: &str) {
    let path = directory.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Like [`write()`], with the mode 0755. Returns the file's path.
pub(crate) fn write_executable(directory: &Path, file: &str, text: &str) -> PathBuf {
    write(directory, file, text);
    let path = directory.join(file);
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path
}

#[track_caller]
pub(crate) fn read(directory: &Path, file: &str) -> String {
    fs::read_to_string(directory.join(file)).unwrap()
}

/// Replaces each occurrence of `from` in a file, which must have one.
#[track_caller]
pub(crate) fn edit(directory: &Path, file: &str, from: &str, to: &str) {
    let text = read(directory, file);
    assert_contains(&text, &[from]);
    write(directory, file, &text.replace(from, to));
}

/// Returns a `squall` command that runs in `directory`, isolated from the environment.
pub(crate) fn command(directory: &Path, args: &[&str]) -> Command {
    let mut command = isolated(env!("CARGO_BIN_EXE_squall"), directory);
    command.args(args);
    command
}

/// Returns a command that runs in `directory`, with the environment in which tests run `squall`.
pub(crate) fn isolated(program: &str, directory: &Path) -> Command {
    let mut command = squall_testing::command(program);
    command
        .current_dir(directory)
        .env("XDG_CACHE_HOME", concat!(env!("CARGO_TARGET_TMPDIR"), "/user-cache"))
        // Contact no registry, and do not use the local machine's container images.
        .env("SQUALL_PULL", "never")
        .env("SQUALL_ENGINES", "");
    command
}

/// Creates the program `docker` in `directory`: a container engine without images, which logs each
/// pull to `docker.log` and then reports a network error.
pub(crate) fn offline_engine(directory: &Path) -> PathBuf {
    let script = r#"#!/bin/sh
case "$1" in
    version) ;;
    pull) echo "$*" >>"$0.log"; echo 'dial tcp: no route to host' >&2; exit 1 ;;
    *) echo 'No such image' >&2; exit 1 ;;
esac"#;
    write_executable(directory, "docker", script)
}

pub(crate) fn squall(directory: &Path, args: &[&str]) -> Output {
    command(directory, args).output().unwrap()
}

/// Runs a command with `input` on its stdin.
pub(crate) fn output_with_input(command: &mut Command, input: &str) -> Output {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

/// Runs `squall` with the arguments in `line`, which are quoted as in a shell.
pub(crate) fn squall_line(directory: &Path, line: &str) -> Output {
    command(directory, &[]).args(split_args(line).unwrap()).output().unwrap()
}

/// Runs `squall` with the arguments in `line`, and asserts its exit status.
#[track_caller]
pub(crate) fn expect_status(directory: &Path, line: &str, status: i32) -> Output {
    let output = squall_line(directory, line);
    assert_eq!(output.status.code(), Some(status), "{line}: {}", combined(&output));
    output
}

/// Asserts that `squall` rejects its input with an error that has `parts`, and prints no result.
#[track_caller]
pub(crate) fn expect_error(directory: &Path, line: &str, parts: &[&str]) -> String {
    let output = expect_status(directory, line, 254);
    assert_eq!(out(&output), "", "{line}");
    let text = err(&output);
    assert_contains(&text, parts);
    text
}

/// Like [`expect_status`], but returns the [`combined`] output.
#[track_caller]
pub(crate) fn run(directory: &Path, line: &str, status: i32) -> String {
    combined(&expect_status(directory, line, status))
}

/// Like [`run`], but returns [`unwrapped`] text.
#[track_caller]
pub(crate) fn run_unwrapped(directory: &Path, line: &str, status: i32) -> String {
    unwrapped(&run(directory, line, status))
}

pub(crate) fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// Joins the lines of wrapped text, with single spaces between words.
pub(crate) fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub(crate) fn err(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// Returns stderr followed by stdout.
pub(crate) fn combined(output: &Output) -> String {
    err(output) + &out(output)
}

/// Parses stdout as JSON.
#[track_caller]
pub(crate) fn out_json(output: &Output) -> serde_json::Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", combined(output)))
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
}
