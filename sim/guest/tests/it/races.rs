//! Tests that preemption exposes data races within a few seeds, even where the racing code makes no
//! syscalls.

use std::path::{Path, PathBuf};
use std::process::Command;

use squall_fault::cpu::CpuLoad;
use squall_fault::disk::DiskEffect;
use squall_guest::SearchEffort;
use squall_host::preemption::PreemptionLedger;

use crate::faults::inject_disk_fault;
use crate::harness::{GuestHost, InjectFault, RunOptions, TestRun, cpu_model, run_for};

// Two threads that each do an unsynchronized read-modify-write.
const C: &str = include_str!("../races/lost.c");
const RUST: &str = include_str!("../races/lost.rs");
const PYTHON: &str = include_str!("../races/lost.py");
const GO: &str = include_str!("../races/lost.go");
const JAVA: &str = include_str!("../races/Lost.java");

/// Two processes with a check-then-act race on shared memory.
const SHARED: &str = include_str!("../races/shared.c");

/// A lost-update race in server-like threads: each iteration starts with a pass-through syscall,
/// and the second thread is mostly idle.
const SERVES: &str = r#"
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
volatile long total, noise;
static int requests;
static void *work(void *rest_us) {
    for (int i = 0; i < 1000; i++) {
        char request;
        usleep((long)rest_us);
        read(requests, &request, 1);
        long seen = total;
        for (int j = 0; j < 100; j++) noise = j;
        total = seen + 1;
    }
    return NULL;
}
int main(void) {
    requests = open("/dev/zero", O_RDONLY);
    pthread_t threads[2];
    for (long i = 0; i < 2; i++) pthread_create(&threads[i], NULL, work, (void *)(1000 + i * 9000));
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    printf("total %ld\n", total);
}
"#;

/// A program in which one thread computes while the other sleeps. It prints how often the
/// computation took more than 10 ms.
const ALONE: &str = r#"
#include <pthread.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
volatile long noise;
static void *rest(void *unused) { sleep(1000); return unused; }
static long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}
int main(void) {
    pthread_t other;
    pthread_create(&other, NULL, rest, NULL);
    sleep(5);
    int late = 0;
    for (int i = 0; i < 2; i++) {
        usleep(100000);
        long begun_ms = now_ms();
        for (int j = 0; j < 10000; j++) noise = j;
        late += now_ms() - begun_ms > 10;
    }
    printf("late %d\n", late);
}
"#;

/// Threads that handle their own SIGSEGV, as the JVM's do, and write to memory with all signals
/// blocked.
const HANDLES: &str = r#"
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
static __thread sigjmp_buf back;
static volatile long noise;
static int handled;
static void handle(int signal, siginfo_t *about, void *context) { siglongjmp(back, about->si_addr == (void *)16 ? 1 : 2); }
static void *work(void *unused) {
    sigset_t all, before;
    sigfillset(&all);
    for (int i = 0; i < 20; i++) {
        sched_yield();
        pthread_sigmask(SIG_BLOCK, &all, &before);
        noise++;
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        int how = sigsetjmp(back, 1);
        if (how == 0) *(volatile long *)16 = 1;
        __atomic_fetch_add(&handled, how == 1, __ATOMIC_RELAXED);
    }
    return unused;
}
int main(void) {
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = handle, .sa_flags = SA_SIGINFO}, NULL);
    pthread_t threads[2];
    for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, work, NULL);
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    printf("handled %d\n", handled);
}
"#;

/// Threads that start writing to a file after five seconds.
const WRITES: &str = r#"
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
static int file, written;
static void *work(void *unused) {
    for (int i = 0; i < 20; i++) __atomic_fetch_add(&written, write(file, "x", 1) == 1, __ATOMIC_RELAXED);
    return unused;
}
int main(void) {
    file = open("/tmp/data", O_WRONLY | O_CREAT, 0600);
    written = write(file, "x", 1);
    sleep(5);
    pthread_t threads[2];
    for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, work, NULL);
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    printf("written %d\n", written);
}
"#;

/// A thread that writes more than the pipe's capacity.
const FILLS: &str = r#"
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
static int ends[2];
static char bytes[300000], piece[65536];
static void *work(void *unused) {
    printf("written %ld\n", write(ends[1], bytes, sizeof bytes));
    close(ends[1]);
    return unused;
}
int main(void) {
    pthread_t thread;
    pipe(ends);
    pthread_create(&thread, NULL, work, NULL);
    while (usleep(1000) == 0 && read(ends[0], piece, sizeof piece) > 0);
    pthread_join(thread, NULL);
}
"#;

/// Starts a thread that stays blocked in the open of a FIFO, as .NET's debugger thread does.
const OPENS_FIFO: &str = r#"
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
static void *listen_for_debugger(void *unused) { open("/tmp/fifo", O_RDONLY); return unused; }
__attribute__((constructor)) static void start(void) {
    pthread_t thread;
    mkfifo("/tmp/fifo", 0600);
    pthread_create(&thread, NULL, listen_for_debugger, NULL);
    usleep(1000);
}
"#;

const STRESS: InjectFault = |control, host| {
    control.set_stress(host, vec![CpuLoad { workers: 2, load: 1.0 }]);
    false
};

/// Writes a source file into its own project directory and runs the build command `make` there.
fn build_project(file: &str, text: &str, make: &[&str]) -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(file.replace('.', "-"));
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join(file), text).unwrap();
    if let [program, args @ ..] = make {
        let made = Command::new(program).args(args).current_dir(&directory).status();
        assert!(made.unwrap().success());
    }
    directory
}

/// Compiles a C program to a binary named `it`, and returns its project directory.
fn compiled(file: &str, text: &str) -> PathBuf {
    build_project(file, text, &["cc", "-pthread", "-o", "it", file])
}

fn simulate_project(directory: &Path, command: &[&str], options: RunOptions) -> TestRun {
    let cpu = Some(cpu_model(1, None));
    let options = RunOptions { cpu, directory: Some(directory.to_owned()), ..options };
    run_for(60, options, &[GuestHost("one", command)])
}

/// Returns true if one of 40 seeds causes a lost update. Asserts that the run is identical in
/// another directory. To save time, only the seeds with high search effort are run.
fn finds_lost_update(directory: &Path, command: &[&str]) -> bool {
    let mut elsewhere = directory.as_os_str().to_owned();
    elsewhere.push("-where-the-path-is-longer/and-deeper");
    let elsewhere = PathBuf::from(elsewhere);
    std::fs::create_dir_all(&elsewhere).unwrap();
    for file in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
        if file.path().is_file() {
            std::fs::copy(file.path(), elsewhere.join(file.file_name())).unwrap();
        }
    }
    (0..40).filter(|seed| SearchEffort::for_seed(*seed) == SearchEffort::High).any(|seed| {
        let options = || RunOptions::with_seed(seed);
        let first = simulate_project(directory, command, options());
        let [line, ..] = &first.lines[..] else { panic!("{first:#?}") };
        let total = line.rsplit_once(" total ").and_then(|(_, total)| total.parse::<u32>().ok());
        let is_wrong = total.unwrap() < 2000;
        if is_wrong {
            assert_eq!(first, simulate_project(&elsewhere, command, options()));
        }
        is_wrong
    })
}

#[test]
#[needs(GUESTS)]
fn thread_blocked_on_a_fifo_does_not_prevent_preemption() {
    assert!(finds_lost_update(&compiled("fifo.c", &[C, OPENS_FIFO].concat()), &["./it"]));
}

#[test]
#[needs(GUESTS)]
fn preemption_exposes_lost_update_in_c() {
    let directory = build_project("lost.c", C, &["cc", "-O2", "-pthread", "-o", "lost", "lost.c"]);
    assert!(finds_lost_update(&directory, &["./lost"]));
}

#[test]
#[needs(GUESTS, RUSTC)]
fn preemption_exposes_lost_update_in_rust() {
    let directory = build_project("lost.rs", RUST, &["rustc", "-O", "lost.rs"]);
    assert!(finds_lost_update(&directory, &["./lost"]));
}

#[test]
#[needs(GUESTS, PYTHON)]
fn preemption_exposes_lost_update_in_python() {
    assert!(finds_lost_update(&build_project("lost.py", PYTHON, &[]), &["python3", "lost.py"]));
}

#[test]
#[needs(GUESTS, GO)]
#[ignore = "needs Go"]
fn preemption_exposes_lost_update_in_go() {
    let directory = build_project("lost.go", GO, &["go", "build", "lost.go"]);
    assert!(finds_lost_update(&directory, &["./lost"]));
}

#[test]
#[needs(GUESTS, JDK)]
#[ignore = "needs a JDK"]
fn preemption_exposes_lost_update_in_java() {
    let directory = build_project("Lost.java", JAVA, &["javac", "Lost.java"]);
    assert!(finds_lost_update(&directory, &["java", "-Xint", "-cp", ".", "Lost"]));
}

#[test]
#[needs(GUESTS)]
fn preemption_right_after_a_read_exposes_a_lost_update() {
    let directory = compiled("serves.c", SERVES);
    assert!(finds_lost_update(&directory, &["./it"]));
}

#[test]
#[needs(GUESTS)]
fn thread_is_preempted_under_cpu_stress_even_if_it_is_the_only_runnable_one() {
    let directory = compiled("alone.c", ALONE);
    assert_output_for_all_seeds(&directory, None, "late 0");
    assert_output_for_all_seeds(&directory, Some(STRESS), "late 2");
}

#[test]
#[needs(GUESTS)]
fn cpu_stress_exposes_a_race_between_processes_that_share_memory() {
    let directory = compiled("shared.c", SHARED);
    let run = |lock, fault| {
        let preemptions = PreemptionLedger::default();
        let options =
            RunOptions { fault, preemptions: preemptions.clone(), ..RunOptions::default() };
        let run = simulate_project(&directory, &["./it", lock], options);
        let [line] = &run.lines[..] else { panic!("{run:#?}") };
        (line.ends_with(" duplicates 0"), preemptions.points().len(), run.trace_hash)
    };
    assert!(matches!(run("none", None), (true, 0, _)));
    let racy = run("none", Some(STRESS));
    assert!(matches!(racy, (false, 1.., _)), "{racy:?}");
    assert_eq!(racy, run("none", Some(STRESS)));
    for lock in ["mutex", "spin", "file"] {
        assert!(matches!(run(lock, Some(STRESS)), (true, 1.., _)), "{lock}");
    }
}

#[test]
#[needs(GUESTS)]
fn preemption_does_not_disturb_the_sigsegv_handler_of_the_program() {
    let directory = compiled("handles.c", HANDLES);
    assert_output_for_all_seeds(&directory, None, "handled 40");
}

#[test]
#[needs(GUESTS)]
fn disk_fault_still_affects_writes_while_a_thread_is_being_preempted() {
    let directory = compiled("writes.c", WRITES);
    let fault: InjectFault =
        |control, host| inject_disk_fault(control, host, DiskEffect::Errno(libc::EIO));
    assert_output_for_all_seeds(&directory, Some(fault), "written 1");
}

#[test]
#[needs(GUESTS)]
fn blocking_write_completes_while_a_thread_is_being_preempted() {
    let directory = compiled("fills.c", FILLS);
    assert_output_for_all_seeds(&directory, None, "written 300000");
}

fn assert_output_for_all_seeds(directory: &Path, fault: Option<InjectFault>, wanted: &str) {
    for seed in 0..4 {
        let search_effort = Some(if seed == 0 { SearchEffort::Off } else { SearchEffort::High });
        let options = RunOptions { seed, fault, search_effort, ..RunOptions::default() };
        let TestRun { lines, .. } = simulate_project(directory, &["./it"], options);
        assert!(matches!(&lines[..], [line] if line.ends_with(wanted)), "seed {seed}: {lines:?}");
    }
}

#[test]
#[needs(GUESTS)]
fn only_the_selected_preemptions_occur_and_they_are_counted_across_hosts() {
    let directory = compiled("ledger.c", &SERVES.replace("i < 1000", "i < 100"));
    let counts = |chosen: Option<&[u32]>| {
        let preemptions = PreemptionLedger::new(chosen);
        let options = RunOptions {
            directory: Some(directory.clone()),
            preemptions: preemptions.clone(),
            search_effort: Some(SearchEffort::High),
            ..RunOptions::default()
        };
        let hosts = [GuestHost("one", &["./it"]), GuestHost("two", &["./it"])];
        run_for(0, options, &hosts);
        let counts = preemptions.counts_by_host();
        counts["one"] + counts["two"]
    };
    assert!(counts(None) > 1);
    assert_eq!(counts(Some(&[2])), 1);
    assert_eq!(counts(Some(&[])), 0);
}
