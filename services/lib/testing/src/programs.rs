//! Checks for installed programs that a test needs. If one is missing, the test is skipped locally
//! and fails in CI.

use std::path::Path;

/// Logs that a test is skipped. Panics if `CI` is set, since `.ci/run` installs all test
/// dependencies.
pub fn skip(why: &str) {
    assert!(
        std::env::var_os("CI").is_none(),
        "{why}. Tests must not be skipped when `CI` is set: `.ci/run` installs their dependencies"
    );
    eprintln!("SKIPPED: {why}");
}

/// Returns true if `program` is installed. Otherwise calls [`skip`].
pub fn has_program(program: &str) -> bool {
    let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin";
    let is_there = path.split(':').any(|directory| Path::new(directory).join(program).exists());
    if !is_there {
        skip(&format!("program `{program}` is not installed"));
    }
    is_there
}

/// Returns true if `file` from the Debian package `package` exists. Otherwise calls [`skip`].
pub fn has_package(package: &str, file: &str) -> bool {
    let is_there = Path::new(file).exists();
    if !is_there {
        skip(&format!("Debian package `{package}` is not installed"));
    }
    is_there
}
