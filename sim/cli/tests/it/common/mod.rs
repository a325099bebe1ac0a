//! Test helpers for running the `squall` binary in a fresh directory.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use squall_testing::skip;

/// An nginx configuration that returns a fixed response.
pub(crate) const NGINX: &str = "events {}\nhttp {\n  server {\n    listen 80;\n    location / { return 200 \"hello\"; }\n  }\n}\n";

/// Creates an empty directory for one test.
pub(crate) fn directory(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    // Remove leftovers from an earlier test run.
    drop(std::fs::remove_dir_all(&path));
    std::fs::create_dir_all(&path).unwrap();
    path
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
    let path = directory.join("docker");
    std::fs::write(&path, script).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

pub(crate) fn squall(directory: &Path, args: &[&str]) -> Output {
    command(directory, args).output().unwrap()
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

/// Returns true if this machine can run guests. Otherwise marks the test as skipped.
pub(crate) fn had_real_programs(output: &Output) -> bool {
    let text = out(output) + &err(output);
    let mut lines = text.lines();
    let forbidden = lines.find(|line| line.contains("(guests need"));
    forbidden.inspect(|why| skip(why)).is_none()
}
