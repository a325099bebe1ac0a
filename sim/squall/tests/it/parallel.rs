//! Simulations on parallel threads of one process, as `cargo test` runs them.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::sync::{Barrier, Mutex};
use std::thread;

use squall::{Host, Test, millis};

use crate::library::{assert_contains, fails, hello};

/// Plans and runs a short test that starts PostgreSQL with an init script. Returns the trace hash.
fn run_postgres(seed: u64) -> String {
    let mut test = Test::compose("tests/files/postgres/docker-compose.yml");
    test.phase("idle", millis(10));
    test.check("the database started", |_| ());
    test.seeds(seed).try_run().unwrap_or_else(|failure| panic!("{failure}")).summary.trace_hash
}

/// Planning executes the init script in SQLite, which takes process-wide locks. Runs that other
/// threads fork at that moment must not be affected.
#[test]
fn parallel_and_sequential_runs_produce_identical_traces() {
    const THREADS: u64 = 4;
    const SEEDS: u64 = 10;
    let run_all = || (0..SEEDS).map(run_postgres).collect::<Vec<_>>();
    let sequential = run_all();
    assert_ne!(sequential[0], sequential[1]);
    thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(run_all)).collect();
        for thread in threads {
            assert_eq!(thread.join().unwrap(), sequential);
        }
    });
}

#[test]
fn lock_held_by_another_thread_during_fork_does_not_block_the_run() {
    static LOCK: Mutex<()> = Mutex::new(());
    let directory = tempfile::tempdir().unwrap();
    let marker = directory.path().join("first-attempt-started");
    let mut test = hello();
    let path = marker.clone();
    test.workload("locker", move |_: Host| {
        std::fs::write(&path, "").unwrap();
        async { drop(LOCK.lock()) }
    });
    test.check("the workload finished", |_| ());
    let locked = Barrier::new(2);
    thread::scope(|scope| {
        scope.spawn(|| {
            let _guard = LOCK.lock();
            locked.wait();
            for _ in (0..6_000).take_while(|_| !marker.exists()) {
                thread::sleep(millis(10));
            }
        });
        locked.wait();
        test.seeds(0).run();
    });
    assert!(marker.exists());
}

#[test]
fn task_panic_fails_the_run_even_if_another_test_removed_the_panic_hook() {
    let mut test = hello();
    test.workload("checker", async |_: Host| {
        drop(tokio::spawn(async { panic!("lost write") }).await)
    });
    test.check("the workload finished", |_| ());
    assert_contains(&fails(&test), &["lost write"]);
    drop(std::panic::take_hook());
    assert_contains(&fails(&test), &["lost write"]);
}

#[test]
fn check_is_not_run_twice_if_it_blocks_in_a_timed_wait() {
    let directory = tempfile::tempdir().unwrap();
    let marker = directory.path().join("check-started");
    let mut test = hello();
    test.check("runs once", move |_| {
        std::fs::File::create_new(&marker).unwrap();
        thread::park_timeout(millis(300));
    });
    test.seeds(0).run();
}

#[test]
fn memory_of_other_tests_does_not_count_against_the_limit() {
    let _reserved = std::hint::black_box(Vec::<u8>::with_capacity(2 << 30));
    let mut test = hello();
    test.check("the run finished", |_| ());
    test.seeds(0).run();
}
