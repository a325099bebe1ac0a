//! Tests that the memory, disk and process limits hold, and take effect at the same point in every
//! run.

use std::sync::LazyLock;

use squall_guest::settings::GuestLimits;

use crate::harness::{GuestHost, RunOptions, compile, is_logged, run_for};

const MEMORY_MIB: u64 = 44;

static CONSUME: LazyLock<String> = LazyLock::new(|| compile("limits/consume.c", "consume"));

/// Runs a command twice under tight limits, asserts that the runs are identical, and returns its
/// last count and its other output.
fn run_limited(command: &[&str]) -> (u64, String) {
    run_with_memory(MEMORY_MIB, command)
}

fn run_with_memory(memory_mib: u64, command: &[&str]) -> (u64, String) {
    let simulate = || {
        let limits = GuestLimits {
            memory_bytes: memory_mib << 20,
            disk_bytes: 10 << 20,
            processes: 10,
            cpu_millis: None,
        };
        let options = RunOptions {
            limits: Some(limits),
            tmpfs: vec!["/cache".to_owned()],
            ..RunOptions::default()
        };
        run_for(0, options, &[GuestHost("one", command)])
    };
    // Memory is sampled in real time until it is near the limit. On a busy machine the simulator
    // may miss that point, and then reports that the run is not reproducible.
    let run = || {
        let mut runs = std::iter::repeat_with(simulate).take(5);
        let run = runs.find(|run| !is_logged(&run.lines, "squall_nondeterminism"));
        run.unwrap_or_else(|| panic!("{command:?}: no run was reproducible"))
    };
    let first = run();
    assert_eq!(first, run(), "{command:?}");
    let lines = first.output().into_iter();
    let (counts, text): (Vec<&str>, Vec<&str>) =
        lines.partition(|line| line.parse::<u64>().is_ok());
    (counts.len() as u64, text.join("\n"))
}

fn assert_oom_killed(command: &[&str], expected_mib: u64) {
    let (mib, text) = run_limited(command);
    assert!(text.contains("was killed, out of memory"), "{command:?}: {mib} {text}");
    assert_eq!(mib, expected_mib, "{command:?}");
}

#[test]
#[needs(GUESTS)]
fn memory_limit_covers_heap_memfd_tmpfs_and_shared_memory() {
    for kind in [
        "heap",
        "memfd",
        "/dev/shm/file",
        "/cache/file",
        "system-v",
        "anonymous-shared",
        "dev-zero",
    ] {
        assert_oom_killed(&[&CONSUME, kind], MEMORY_MIB - 1);
    }
}

#[test]
#[needs(GUESTS)]
fn memory_limit_holds_between_and_within_syscalls() {
    assert_oom_killed(&[&CONSUME, "no-syscalls"], 0);
    assert_oom_killed(&[&CONSUME, "fallocate"], 0);
    // `tail` makes a syscall for every 8 KiB, so it is slow to reach a higher limit.
    let (mib, text) = run_with_memory(4, &["tail", "/dev/zero"]);
    assert!(mib == 0 && text.contains("was killed, out of memory"), "{mib} {text}");
}

#[test]
#[needs(GUESTS)]
fn memory_limit_does_not_count_released_or_copy_on_write_pages() {
    assert_eq!(run_limited(&[&CONSUME, "within-limit"]), (0, "done".to_owned()));
}

#[test]
#[needs(GUESTS, ROOT)]
fn pipes_and_unix_sockets_are_bounded() {
    // Without root, the kernel limits the total capacity of a user's pipes.
    for kind in ["pipes", "sockets"] {
        let (mib, text) = run_limited(&[&CONSUME, kind]);
        assert!((40..64).contains(&mib) && text.contains("out of memory"), "{mib} {text}");
    }
    let (count, text) = run_limited(&[&CONSUME, "empty-pipes"]);
    assert!(count >= 511 && text.contains("out of memory"), "{count} {text}");
    let (_, text) = run_limited(&[&CONSUME, "filled-later"]);
    assert!(text.contains("created") && text.contains("out of memory"), "{text}");
    let (_, text) = run_limited(&[&CONSUME, "single-bytes"]);
    assert!(text.contains("created") && text.contains("squall_unsupported"), "{text}");
    assert!(!text.contains("out of memory") && !text.contains("squall_oom_kill"), "{text}");
}

#[test]
#[needs(GUESTS)]
fn process_limit_counts_threads_and_zombies() {
    for kind in ["threads", "zombies"] {
        let (count, text) = run_limited(&[&CONSUME, kind]);
        assert!(count == 9 && text.contains("denied"), "{kind}: {count} {text}");
    }
    assert_eq!(run_limited(&[&CONSUME, "reaped"]), (29, "done".to_owned()));
}

#[test]
#[needs(GUESTS, ROOT)]
fn disk_limit_covers_writes_and_fallocate() {
    // Without root, guests have no tmpfs of their own.
    for command in [&[&CONSUME, "/tmp/file"][..], &[&CONSUME, "/tmp/file", "fallocate"]] {
        let (mib, text) = run_limited(command);
        assert!(mib == 9 && text.contains("denied"), "{mib} {text}");
    }
}
