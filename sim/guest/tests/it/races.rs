//! Races between plain instructions show within a few seeds, though threads make no system call where they race.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use squall_fault::cpu::{CpuLoad, CpuModel};
use squall_fault::disk::DiskEffect;

use crate::faults::disturb;
use crate::world::{Course, Harm, Machine, Played, has, play_with};

// Two threads, each of which reads a number, computes, and writes it back.
const C: &str = include_str!("../races/lost.c");
const RUST: &str = include_str!("../races/lost.rs");
const PYTHON: &str = include_str!("../races/lost.py");
const GO: &str = include_str!("../races/lost.go");
const JAVA: &str = include_str!("../races/Lost.java");

/// The same in threads that serve: each round begins with a call that the kernel makes. The second one is at work only now and then.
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

/// A thread that computes while the other one sleeps for long, and says how often that took more than 10 ms.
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

/// Threads that handle their own faults, as the JVM's do, and write while they want no signals.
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

/// Threads that begin to write to a file after five seconds.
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

/// A thread that writes more than a pipe holds.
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

/// Writes a program into a project of its own, and runs a command there that makes it ready.
fn made(file: &str, text: &str, make: &[&str]) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(file.replace('.', "-"));
    std::fs::create_dir_all(folder.join(".git")).unwrap();
    std::fs::write(folder.join(file), text).unwrap();
    if let [program, args @ ..] = make {
        let made = Command::new(program).args(args).current_dir(&folder).status();
        assert!(made.unwrap().success());
    }
    folder
}

/// The same for a program in C, which is then called `it`.
fn compiled(file: &str, text: &str) -> PathBuf {
    made(file, text, &["cc", "-pthread", "-o", "it", file])
}

fn played(seed: u64, folder: &Path, command: &[&str], harm: Option<Harm>) -> Played {
    let cpu =
        Some(CpuModel { cores: 1, limit: None, poll: Duration::from_micros(10), spread: 0.0 });
    let course = Course { seed, harm, cpu, folder: Some(folder.to_owned()), ..Course::default() };
    play_with(course, &[Machine("one", command)], |_| {
        Box::pin(async {
            tokio::time::sleep(Duration::from_secs(60)).await;
            String::new()
        })
    })
}

/// Whether one seed of twenty makes a program in this project lose an update, in the same way where it lies elsewhere.
fn loses(folder: &Path, command: &[&str]) -> bool {
    let mut elsewhere = folder.as_os_str().to_owned();
    elsewhere.push("-where-the-path-is-longer/and-deeper");
    let elsewhere = PathBuf::from(elsewhere);
    std::fs::create_dir_all(elsewhere.join(".git")).unwrap();
    for file in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
        if file.path().is_file() {
            std::fs::copy(file.path(), elsewhere.join(file.file_name())).unwrap();
        }
    }
    (0..20).any(|seed| {
        let first = played(seed, folder, command, None);
        let [line, ..] = &first.lines[..] else { panic!("{first:#?}") };
        let total = line.rsplit_once(" total ").and_then(|(_, total)| total.parse::<u32>().ok());
        let is_wrong = total.unwrap() < 2000;
        if is_wrong {
            assert_eq!(first, played(seed, &elsewhere, command, None));
        }
        is_wrong
    })
}

#[test]
fn a_lost_update_between_threads_shows_in_c() {
    if has("cc") {
        let folder = made("lost.c", C, &["cc", "-O2", "-pthread", "-o", "lost", "lost.c"]);
        assert!(loses(&folder, &["./lost"]));
    }
}

#[test]
fn a_lost_update_between_threads_shows_in_rust() {
    if has("rustc") {
        let folder = made("lost.rs", RUST, &["rustc", "-O", "lost.rs"]);
        assert!(loses(&folder, &["./lost"]));
    }
}

#[test]
fn a_lost_update_between_threads_shows_in_python() {
    if has("python3") {
        assert!(loses(&made("lost.py", PYTHON, &[]), &["python3", "lost.py"]));
    }
}

#[test]
#[ignore = "needs Go"]
fn a_lost_update_between_threads_shows_in_go() {
    let folder = made("lost.go", GO, &["go", "build", "lost.go"]);
    assert!(loses(&folder, &["./lost"]));
}

#[test]
#[ignore = "needs a JDK"]
fn a_lost_update_between_threads_shows_in_java() {
    let folder = made("Lost.java", JAVA, &["javac", "Lost.java"]);
    assert!(loses(&folder, &["java", "-cp", ".", "Lost"]));
}

#[test]
fn a_lost_update_shows_right_after_a_request_was_read() {
    if has("cc") {
        let folder = compiled("serves.c", SERVES);
        assert!(loses(&folder, &["./it"]));
    }
}

#[test]
fn busy_loops_take_the_processor_from_a_thread_that_has_no_rival() {
    if has("cc") {
        let folder = compiled("alone.c", ALONE);
        always_says(&folder, None, "late 0");
        let harm: Harm = |control, host| {
            control.set_stress(host, vec![CpuLoad { workers: 2, load: 1.0 }]);
            false
        };
        always_says(&folder, Some(harm), "late 2");
    }
}

#[test]
fn a_thread_that_is_searched_keeps_its_handlers_and_learns_where_it_faulted() {
    if has("cc") {
        let folder = compiled("handles.c", HANDLES);
        always_says(&folder, None, "handled 40");
    }
}

#[test]
fn a_thread_that_is_searched_feels_a_disk_that_fails() {
    if has("cc") {
        let folder = compiled("writes.c", WRITES);
        let harm: Harm = |control, host| disturb(control, host, DiskEffect::Errno(libc::EIO));
        always_says(&folder, Some(harm), "written 1");
    }
}

#[test]
fn a_thread_that_is_searched_waits_for_room_and_writes_all() {
    if has("cc") {
        let folder = compiled("fills.c", FILLS);
        always_says(&folder, None, "written 300000");
    }
}

fn always_says(folder: &Path, harm: Option<Harm>, wanted: &str) {
    for seed in 0..4 {
        let Played { lines, .. } = played(seed, folder, &["./it"], harm);
        assert!(matches!(&lines[..], [line] if line.ends_with(wanted)), "seed {seed}: {lines:?}");
    }
}
