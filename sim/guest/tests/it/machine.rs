//! Tests that a guest observes the same CPU, kernel, /proc and /sys on every machine.
#![allow(clippy::disallowed_methods)] // a real thread loads the machine

use std::time::Duration;

use squall_guest::machine_fingerprint;
use squall_guest::settings::GuestLimits;

use crate::harness::{GuestHost, RunOptions, TestRun, compile, run_for};

#[cfg(target_arch = "x86_64")]
const CPU_FEATURES: squall_test_harness::Need =
    squall_test_harness::Need::machine("all features of the simulated CPU", || {
        let flags = |text: &str| {
            let line = text.lines().find(|line| line.starts_with("flags")).unwrap();
            // Linux does not list `osxsave`.
            Vec::from_iter(
                line.split_whitespace().filter(|flag| *flag != "osxsave").map(str::to_owned),
            )
        };
        let real = flags(&std::fs::read_to_string("/proc/cpuinfo").unwrap());
        flags(include_str!("machine/dump.txt")).iter().all(|flag| real.contains(flag))
    });

fn run(command: &[&str]) -> TestRun {
    run_with(command, RunOptions::default())
}

fn run_with(command: &[&str], options: RunOptions) -> TestRun {
    let limits =
        GuestLimits { memory_bytes: 512 << 20, cpu_millis: Some(500), ..GuestLimits::default() };
    let options = RunOptions { limits: Some(limits), ..options };
    run_for(0, options, &[GuestHost("one", command)])
}

#[cfg(target_arch = "x86_64")]
#[test]
#[needs(GUESTS, CPU_FEATURES)]
fn cpu_kernel_proc_and_sys_are_fixed() {
    use std::sync::atomic::{AtomicBool, Ordering};

    use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

    let program = compile("machine/dump.c", "dump");
    let allowed = sched_getaffinity(None).unwrap();
    let cpus = Vec::from_iter((0..CpuSet::MAX_CPU).filter(|cpu| allowed.is_set(*cpu)));
    let run_on = |cpu: usize| {
        let mut set = CpuSet::new();
        set.set(cpu);
        sched_setaffinity(None, &set).unwrap();
        let binds = [("/opt/dump".to_owned(), program.clone().into())].into();
        run_with(
            &["sh", "machine/dump.sh", "/opt/dump"],
            RunOptions { binds, ..RunOptions::default() },
        )
    };
    let idle = run_on(cpus[0]);
    let is_done = AtomicBool::new(false);
    let loaded = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                let _ = std::fs::File::open("/dev/null");
                std::thread::sleep(Duration::from_micros(200));
            }
        });
        let loaded = std::panic::catch_unwind(|| run_on(cpus[cpus.len() - 1]));
        is_done.store(true, Ordering::Relaxed);
        loaded.unwrap()
    });
    assert_eq!(idle, loaded);
    let mut lines = idle.output();
    lines.retain(|line| !line.starts_with("varies with the seed: "));
    assert_eq!(lines.len() + 2, idle.lines.len(), "{:#?}", idle.lines);
    assert_eq!(
        lines.join("\n"),
        include_str!("machine/dump.txt").trim_end(),
        "\n{}",
        lines.join("\n")
    );
}

#[cfg(target_arch = "aarch64")]
#[test]
#[needs(GUESTS)]
fn arm64_counter_keys_and_features_are_fixed_and_exclusive_stores_complete() {
    use crate::harness::{run_twice, texts};

    let program = compile("machine/arm64.c", "arm64");
    let lines = run_twice(&[GuestHost("one", &[&program])]);
    let lines = texts(&lines);
    let expected = [
        "counter 1000000000 Hz, 2000 ms",
        "signed pointer 1000",
        "aarch64, other features 0 0",
        "x7 77",
    ];
    assert!(lines.starts_with(&expected), "{lines:#?}");
}

#[test]
#[needs(GUESTS)]
fn asynchronous_pseudoterminal_transfer_is_reported_as_nondeterminism() {
    let program = compile("machine/pty.c", "pty_transfer");
    for (case, expected) in [
        ("stream", None),
        ("unread", Some("more than 4 KiB")),
        ("newlines", Some("more than 4 KiB")),
        ("separate", None),
        ("incomplete", Some("unread input")),
        ("count", Some("FIONREAD")),
        ("packet", Some("packet mode")),
    ] {
        let run = run(&[&program, case]);
        let lines = run.output();
        match (&lines[..], expected) {
            (["done"], None) => {}
            ([report, "done"], Some(text))
                if report.contains("squall_nondeterminism") && report.contains(text) => {}
            _ => panic!("{case}: {lines:#?}"),
        }
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn localhost_has_an_ipv6_address_unless_ipv6_is_disabled() {
    const SCRIPT: &str = "from socket import *
print(*[it[4][0] for it in getaddrinfo('localhost', 80, type=SOCK_STREAM)])
print(len(open('/proc/net/if_inet6').readlines()), socket(AF_INET6).connect_ex(('::1', 80)))";
    for (is_ipv6_disabled, expected) in
        [(false, ["::1 127.0.0.1", "1 111"]), (true, ["127.0.0.1", "0 99"])]
    {
        let options = RunOptions { is_ipv6_disabled, ..RunOptions::default() };
        assert_eq!(run_with(&["python3", "-c", SCRIPT], options).output(), expected);
    }
}

#[test]
#[needs(GUESTS)]
fn reading_a_real_proc_file_is_reported_as_nondeterminism() {
    let run = run(&["cat", "/proc/self/stat", "/proc/self/syscall"]);
    let reports =
        Vec::from_iter(run.output().into_iter().filter(|it| it.contains("squall_nondeterminism")));
    assert!(
        matches!(reports[..], [report] if report.contains("`cat` read /proc/1/syscall")),
        "{run:#?}"
    );
}

#[test]
#[needs(GUESTS)]
fn symlink_does_not_expose_the_real_proc() {
    let run = run(&["sh", "-c", "ln -s /proc /tmp/p; cat /tmp/p/sys/kernel/osrelease"]);
    assert_eq!(run.output(), ["5.15.0-squall"]);
}

#[test]
#[needs(GUESTS)]
fn mounts_inside_a_tmpfs_work_and_their_timestamps_are_fixed() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name| std::fs::File::create(directory.path().join(name)).unwrap();
    file("future").set_modified(std::time::UNIX_EPOCH + Duration::from_secs(1 << 32)).unwrap();
    file("old").set_modified(std::time::UNIX_EPOCH).unwrap();
    std::fs::write(directory.path().join("recent"), "text\n").unwrap();
    std::thread::sleep(Duration::from_millis(20)); // longer than a tick of the kernel's clock
    let binds =
        [("/cache/a/b", directory.path().into()), ("/cache/c/d", directory.path().join("recent"))];
    let binds = binds.map(|(target, source)| (target.to_owned(), source)).into();
    let options = RunOptions { binds, tmpfs: vec!["/cache".into()], ..RunOptions::default() };
    let command = ["sh", "-c", "cat /cache/c/d; stat -c %y /cache/a/b/*"];
    let run = run_for(0, options, &[GuestHost("one", &command)]);
    let lines = run.output();
    assert_eq!(lines, ["text", lines[2], lines[2], lines[2]]);
}

#[test]
fn fingerprint_includes_the_local_kernel_version() {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
    assert_eq!(machine_fingerprint()["kernel"], release.trim());
}

#[test]
#[needs(GUESTS, JDK)]
#[ignore = "needs a JDK"]
fn jvm_detects_the_container_limits() {
    let lines = run(&["java", "-XshowSettings:system", "-version"]).output().join("\n");
    for expected in ["Provider: cgroupv2", "CPU Quota: 50000us", "Memory Limit: 512.00M"] {
        assert!(lines.contains(expected), "{lines}");
    }
    assert!(!lines.contains("squall_nondeterminism"), "{lines}");
}
