//! Tests the timestamps and the duration of file operations. See also `linux/file_times.py`.

use std::time::Duration;

use squall_fault::clock::ClockSkew;
use squall_fault::disk::{DiskEffect, DiskOperation, DiskRule};

use crate::harness::{
    CYCLE_POWER, GuestHost, InjectFault, RESTART, RunOptions, compile, cpu_model, disk_rule,
    run_for, set_disk,
};

/// Returns the output of all hosts, with a fault after one second.
fn output(options: RunOptions, fault: InjectFault, hosts: &[GuestHost<'_>]) -> Vec<String> {
    let fault_after = Some(Duration::from_secs(1));
    let options = RunOptions { fault: Some(fault), fault_after, ..options };
    let run = run_for(0, options, hosts);
    run.output()
        .into_iter()
        .filter(|text| !text.contains("has memory-mapped"))
        .map(str::to_owned)
        .collect()
}

#[test]
#[needs(GUESTS)]
fn timestamps_survive_a_restart_and_a_power_loss() {
    const SCRIPT: &str = "
        if [ ! -e /tmp/file ]; then
            mkdir /etc/new; echo | tee /tmp/file /etc/new/file >> FILE; sync
        fi
        stat -c '%y %z %w' /tmp/file /etc/new /etc/new/file /etc/passwd /etc | md5sum; sleep 9";
    // Copy-up of a system file needs root.
    let file = if rustix::process::geteuid().is_root() { "/etc/passwd" } else { "/dev/null" };
    let script = SCRIPT.replace("FILE", file);
    for fault in [RESTART, CYCLE_POWER] {
        let lines =
            output(RunOptions::default(), fault, &[GuestHost("one", &["sh", "-c", &script])]);
        assert!(lines.len() == 2 && lines[0] == lines[1], "{lines:#?}");
    }
}

#[test]
#[needs(GUESTS)]
fn timestamps_on_a_shared_volume_follow_the_clock_of_the_writer() {
    const WRITER: &str = "exec > /shared/log; sleep 1.2; echo line";
    const READER: &str = "sleep 1.5; echo $((($(stat -c %Y /shared/log) - $(date +%s) + 5) / 10))";
    let skew: InjectFault = |control, host| {
        control.set_clock(host, ClockSkew { offset_ns: 100_000_000_000, drift_ppm: 0.0 });
        false
    };
    let options = RunOptions { shared: Some("/shared"), ..RunOptions::default() };
    let hosts = [GuestHost("one", &["sh", "-c", WRITER]), GuestHost("two", &["sh", "-c", READER])];
    assert_eq!(output(options, skew, &hosts), ["10"]);
}

#[test]
#[needs(GUESTS)]
fn failing_writes_prevent_new_entries() {
    const SCRIPT: &str = "cd /tmp; : > old; sleep 1.2
        for command in 'mkdir -p /tmp' 'touch old' 'touch new' 'mkdir new' 'ln old new' 'ln -s old new'
        do $command 2> /dev/null; printf $?; done; echo";
    let fail: InjectFault = |control, host| {
        set_disk(control, host, disk_rule(&[DiskOperation::Append], DiskEffect::Errno(libc::EIO)))
    };
    let hosts = [GuestHost("one", &["sh", "-c", SCRIPT])];
    assert_eq!(output(RunOptions::default(), fail, &hosts), ["001111"]);
}

#[test]
#[needs(GUESTS)]
fn procfs_remains_simulated_during_a_disk_fault() {
    // `<>` opens with `O_RDWR` and `O_CREAT`.
    const SCRIPT: &str = "ln -s /proc/self/stat /tmp/link; sleep 1.2
        (: <> /tmp/link) 2> /dev/null || echo refused";
    let fault: InjectFault = |control, host| {
        let rule = disk_rule(&[DiskOperation::Read], DiskEffect::Errno(libc::EIO));
        set_disk(control, host, DiskRule { probability: 0.0, ..rule })
    };
    let hosts = [GuestHost("one", &["sh", "-c", SCRIPT])];
    assert_eq!(output(RunOptions::default(), fault, &hosts), ["refused"]);
}

#[test]
#[needs(GUESTS)]
fn timed_kill_can_occur_between_any_two_file_operations() {
    let program = compile("files.c", "files");
    for (cpu, mut lead_us) in [(None, 46), (Some(cpu_model(2, None)), 55)] {
        // The states after a truncation, among removals and among writes, each with a step size.
        for (state, step_us) in
            [("empty none none", 3), ("new some none", 50), ("new all some", 50)]
        {
            let is_found = (0..40).any(|_| {
                lead_us += step_us;
                let command = [&*program, &lead_us.to_string()];
                let hosts = [GuestHost("one", &command)];
                output(RunOptions { cpu, ..RunOptions::default() }, RESTART, &hosts) == [state]
            });
            assert!(is_found, "{state} with {cpu:?}");
        }
    }
}
