//! Tests that a test builds the images of its project. It runs in a child process, because the
//! environment selects the engine.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use squall::Test;

/// An engine that has an image of every name. The image is empty, and its command is `/built` if it
/// has Squall's tag and a build has run.
const ENGINE: &str = r#"#!/bin/sh
cd "$(dirname "$0")"
case "$*" in *squall-built/*) test -e builds && kind=built || kind=none;; *) kind=existing;; esac
arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
echo "{\"os\": \"linux\", \"architecture\": \"$arch\", \"rootfs\": {}, \"config\": {\"Cmd\": [\"/$kind\"]}}" >config
echo '[{"Config": "config"}]' >manifest.json
case "$*" in
  *' build '*) echo build >>builds;;
  'image inspect'*) echo "{\"Id\": \"$(sha256sum <config | cut -c-64)\", \"Os\": \"linux\", \"Architecture\": \"$arch\"}";;
  save*) tar -c config manifest.json;;
esac
"#;

#[test]
#[ignore = "needs the environment of the test below"]
fn fixture_with_a_build() {
    Test::from_file(std::env::var("SCENARIO").unwrap()).run();
}

#[test]
fn test_runs_the_image_that_it_has_built() {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("library-build");
    drop(fs::remove_dir_all(&directory));
    fs::create_dir_all(&directory).unwrap();
    for (name, text) in [
        ("docker", ENGINE),
        ("Dockerfile", "FROM scratch"),
        ("compose.yaml", "services: {api: {build: .}}"),
        ("s.yaml", "scenario: s\nsystem: {compose: compose.yaml}\nphases: [{phase: a, for: 1s}]"),
    ] {
        fs::write(directory.join(name), text).unwrap();
    }
    fs::set_permissions(directory.join("docker"), fs::Permissions::from_mode(0o755)).unwrap();

    let output = squall_testing::command(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", "images::fixture_with_a_build"])
        .env("SCENARIO", directory.join("s.yaml"))
        .env("SQUALL_ENGINES", directory.join("docker"))
        .env("SQUALL_IMAGES", directory.join("store"))
        .output()
        .unwrap();
    // The error names the program that the image lacks.
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("/built"), "{text}");
    assert_eq!(fs::read_to_string(directory.join("builds")).unwrap(), "build\n");
}
