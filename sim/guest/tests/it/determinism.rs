//! Tests that the trace depends only on a guest's behaviour, not on where its files are.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::harness::{GuestHost, RunOptions, TestRun, assert_logged, compile, run_for, run_twice};

/// A program whose memory layout is sensitive to path length: it stores paths and iterates over a
/// set of objects.
const APP: &str = "import os, socket, sys, threading, time
import helper
class Thing: pass
things = {Thing() for _ in range(50)}
places = {os.path.join(os.getcwd(), str(n)): helper.answer(n) for n in range(50)}
def work():
    for thing in things: time.sleep(0.001)
threads = [threading.Thread(target=work) for _ in range(3)]
for thread in threads: thread.start()
for thread in threads: thread.join()
read, write = os.pipe()
print(len(places), os.fstat(read).st_ino, os.readlink(f'/proc/self/fd/{write}'), os.stat('helper.py').st_ino)
print(open('/proc/self/cgroup').read().strip())
";

/// Writes the program into `directory` with an mtime `age` in the past, and runs it.
fn simulate_app(directory: &Path, age: Duration) -> TestRun {
    fs::create_dir_all(directory).unwrap();
    for (name, text) in [("app.py", APP), ("helper.py", "def answer(n): return n * 2\n")] {
        let path = directory.join(name);
        fs::write(&path, text).unwrap();
        let time = SystemTime::now() - age;
        File::options().write(true).open(&path).unwrap().set_modified(time).unwrap();
    }
    let options =
        RunOptions { seed: 7, directory: Some(directory.to_owned()), ..RunOptions::default() };
    let hosts = [GuestHost("one", &["python3", "-u", "app.py"])];
    run_for(5, options, &hosts)
}

#[test]
#[needs(GUESTS, PYTHON)]
fn trace_is_independent_of_project_path_and_mtime() {
    let home = tempfile::tempdir().unwrap();
    fs::set_permissions(home.path(), Permissions::from_mode(0o755)).unwrap();
    let here = simulate_app(&home.path().join("a"), Duration::from_secs(3_600));
    assert_eq!(here.lines.len(), 2, "{:#?}", here.lines);
    let long = "somewhere/else/where-the-path-is-much-longer/than/it/was";
    let there = simulate_app(&home.path().join(long), Duration::from_secs(86_400));
    assert_eq!(here, there);
}

#[test]
#[needs(GUESTS)]
fn sigchld_for_a_continued_child_arrives_before_kill_returns() {
    let program = compile("continue.c", "continue");
    assert_logged(&run_twice(&[GuestHost("one", &[&program])]), "notified 50");
}
