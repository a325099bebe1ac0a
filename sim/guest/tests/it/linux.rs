//! Conformance tests: each program must print the same output as a guest as it did on real Linux.

use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::harness::{GuestHost, address, compile, run_twice, texts};

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/linux").join(name)
}

/// Asserts that a command's output equals the file `output`, which was recorded on an idle Linux
/// machine.
fn assert_matches_linux(command: &[&str], output: &str) {
    let real = std::fs::read_to_string(file(output)).unwrap();
    let lines = run_twice(&[GuestHost("one", command)]);
    let mut simulated = texts(&lines);
    // Crashes are also reported to the runner.
    simulated.retain(|line| !line.starts_with(r#"{"squall_crash""#));
    let real = Vec::from_iter(real.lines());
    let pairs =
        (0..real.len().max(simulated.len())).map(|index| (real.get(index), simulated.get(index)));
    let differences = Vec::from_iter(pairs.filter(|(real, simulated)| real != simulated));
    assert!(differences.is_empty(), "{differences:#?}");
}

fn script(name: &str) {
    let output = name.replace(".py", ".txt");
    assert_matches_linux(&["python3", "-u", &file(name).display().to_string()], &output);
}

/// Runs a C program that uses `check.h` natively and as a guest. It prints the checks that fail.
fn check(name: &str) {
    let program = compile(&format!("linux/{name}.c"), name);
    let native = squall_testing::command(&program).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&native.stdout), "done\n", "on Linux");
    let lines = run_twice(&[GuestHost("one", &[&program])]);
    assert_eq!(texts(&lines), ["done"]);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn socket_syscalls_give_the_same_results_as_on_linux() {
    script("sockets.py");
}

#[test]
#[needs(GUESTS)]
fn socket_addresses_and_errors_match_linux() {
    assert_matches_linux(&[&compile("linux/network.c", "network")], "network.txt");
}

#[test]
#[needs(GUESTS)]
fn partial_lines_of_stdout_and_stderr_do_not_mix() {
    let script =
        "printf o; printf e >&2; sleep 1; echo ut; echo rr >&2; exec >&-; sleep 1; printf end >&2";
    let lines = run_twice(&[GuestHost("one", &["sh", "-c", script])]);
    assert_eq!(texts(&lines), ["out", "err", "end"]);
}

#[test]
#[needs(GUESTS)]
fn sockets_share_a_port_as_on_linux() {
    assert_matches_linux(&[&compile("linux/ports.c", "ports")], "ports.txt");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn ipv6_loopback_matches_docker() {
    script("ipv6.py");
}

#[test]
#[needs(GUESTS)]
fn closed_udp_port_of_another_host_refuses_datagrams() {
    let command = [&*compile("linux/network.c", "network"), &*address(0).to_string()];
    let lines = run_twice(&[GuestHost("other", &["sleep", "9"]), GuestHost("one", &command)]);
    let real = std::fs::read_to_string(file("network.txt")).unwrap();
    assert_eq!(texts(&lines), Vec::from_iter(real.lines().take(13)));
}

#[test]
#[needs(GUESTS, PYTHON)]
fn syscall_edge_cases_match_linux() {
    script("habits.py");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn processes_and_signals_match_linux() {
    script("processes.py");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn file_timestamps_match_linux() {
    script("file_times.py");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn blocking_syscalls_match_linux() {
    script("waiting.py");
}

#[test]
#[needs(GUESTS)]
fn program_with_spinning_threads_gives_the_same_output_as_on_linux() {
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("spin");
    let mut compiler = Command::new("cc");
    compiler.args(["-O2", "-pthread", "-o"]).args([&program, &file("spin.c")]);
    assert!(compiler.status().unwrap().success());
    assert_matches_linux(&[&program.display().to_string()], "spin.txt");
}

#[test]
#[needs(GUESTS)]
fn busy_wait_that_writes_memory_is_preempted_deterministically() {
    let program = compile("linux/busy_wait.c", "busy_wait");
    let lines = run_twice(&[GuestHost("one", &[&program])]);
    let output = lines.iter().map(|line| line.split(' ').nth(2).unwrap());
    assert_eq!(Vec::from_iter(output), ["register", "locked", "finite"], "{lines:#?}");
    assert!(lines[2].ends_with("finite 150000000"), "{lines:#?}");
}

#[test]
#[needs(GUESTS)]
fn cpu_time_and_timers_match_linux() {
    assert_matches_linux(&[&compile("linux/cpu_time.c", "cpu_time")], "cpu_time.txt");
}

#[test]
#[needs(GUESTS)]
fn proc_reports_the_state_of_each_thread() {
    check("states");
}

#[test]
#[needs(GUESTS)]
fn invalid_arguments_fail_as_on_linux() {
    check("arguments");
}

#[test]
#[needs(GUESTS)]
fn futex_bitsets_and_requeueing_match_linux() {
    check("futex");
}

#[test]
#[needs(GUESTS)]
fn semaphores_and_message_queues_block_in_virtual_time() {
    check("ipc");
}

#[test]
#[needs(GUESTS)]
fn guest_cannot_enable_aslr_or_disable_instruction_traps() {
    let lines = run_twice(&[GuestHost("one", &[&compile("linux/traps.c", "traps")])]);
    assert_eq!(texts(&lines), ["done"]);
}

#[test]
#[needs(GUESTS)]
fn fault_terminates_an_init_process_that_blocks_or_ignores_its_signal() {
    let program = compile("linux/forced_signal.c", "forced_signal");
    for mode in ["blocked", "ignored"] {
        let native = squall_testing::command(&program).arg(mode).output().unwrap();
        assert_eq!(native.status.signal(), Some(libc::SIGSEGV), "{mode}, on Linux");
        let lines = run_twice(&[GuestHost("one", &[&program, mode])]);
        assert_eq!(texts(&lines), [mode, &format!("ended: {mode}")]);
    }
}

#[test]
#[needs(GUESTS)]
fn pseudoterminals_match_linux() {
    check("pty");
}

#[cfg(target_arch = "x86_64")]
#[test]
#[needs(GUESTS)]
fn reads_without_a_ptrace_stop_match_linux() {
    assert_matches_linux(&[&compile("linux/fast_reads.c", "fast_reads")], "fast_reads.txt");
}

#[test]
#[needs(GUESTS)]
fn syscalls_that_sleep_in_the_kernel_match_linux() {
    let program = compile("linux/sleeping.c", "sleeping");
    let native = squall_testing::command(&program).output().unwrap().stdout;
    let expected = std::fs::read_to_string(file("sleeping.txt")).unwrap();
    assert_eq!(String::from_utf8_lossy(&native), expected);
    assert_matches_linux(&[&program], "sleeping.txt");
}

#[test]
#[needs(GUESTS)]
fn check_for_spin_loops_does_not_shorten_a_syscall() {
    check("long_syscall");
}
