//! Compiles the C programs that tests run as guests.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

/// Compiles a C file with `cc`, unless `program` is newer. Creates the parent directories.
pub fn compile(source: &Path, program: &Path) {
    fs::create_dir_all(program.parent().unwrap()).unwrap();
    // Another test may be compiling or running the same program. Guests must not see it replaced.
    let lock = File::create(program.with_extension("lock")).unwrap();
    lock.lock().unwrap();
    let modified = |path: &Path| path.metadata().and_then(|it| it.modified()).ok();
    if modified(program) <= modified(source) {
        let partial = program.with_extension("partial");
        let mut compiler = Command::new("cc");
        compiler.args(["-O1", "-pthread", "-o"]).args([&partial, source]);
        assert!(compiler.status().unwrap().success());
        fs::rename(partial, program).unwrap();
    }
}
