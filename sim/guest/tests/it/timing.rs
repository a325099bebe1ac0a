//! Tests of timer resolution and of the startup model. All times are virtual.

use crate::harness::{GuestHost, compile, run_twice};

/// Returns the number after `name` in the log.
fn logged(lines: &[String], name: &str) -> u64 {
    let value = lines.iter().find_map(|line| line.split_once(&format!("one: {name} ")));
    value.unwrap_or_else(|| panic!("{lines:#?}")).1.parse().unwrap()
}

#[test]
#[needs(GUESTS)]
fn timeouts_take_their_duration_plus_the_timer_slack() {
    let lines = run_twice(&[GuestHost("one", &[&compile("timing.c", "timing")])]);
    for name in ["usleep", "nanosleep", "ppoll", "pselect", "epoll_pwait2", "futex"] {
        assert!((7_000..8_500).contains(&logged(&lines, name)), "{lines:#?}");
    }
    assert!((5_000..6_500).contains(&logged(&lines, "zero")), "{lines:#?}");
    assert!((2_000..3_500).contains(&logged(&lines, "timerfd")), "{lines:#?}");
    assert!((105_000..107_000).contains(&logged(&lines, "poll")), "{lines:#?}");
    assert!((15_005_000..15_007_000).contains(&logged(&lines, "long")), "{lines:#?}");
}

#[test]
#[needs(GUESTS)]
fn calibration_loops_end_and_other_clock_reads_stay_cheap() {
    let lines = run_twice(&[GuestHost("one", &[&compile("calibration.c", "calibration")])]);
    for (threshold_us, reads) in [(1, 12), (10, 20), (100, 26), (1_000, 32)] {
        for clock in ["clock", "counter"] {
            assert!(logged(&lines, &format!("{clock}_{threshold_us}")) <= reads, "{lines:#?}");
        }
    }
    assert!(logged(&lines, "request_us") < 150, "{lines:#?}");
    assert!(logged(&lines, "busy_wait") < 70_000, "{lines:#?}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn loading_code_takes_time_until_a_process_accepts_a_connection() {
    const SCRIPT: &str = "
import importlib, socket, sys, time
sys.path.insert(0, '/tmp')
sys.dont_write_bytecode = True
def measure(name, action):
    with open(f'/tmp/{name}.py', 'w') as file:
        file.write('#' * 1_000_000)
    importlib.invalidate_caches()
    start = time.monotonic()
    action(name)
    print(name, round(1000 * (time.monotonic() - start)))
measure('before', __import__)
import os
measure('native', lambda name: os.system(f'grep -q x /tmp/{name}.py'))
server = socket.create_server(('127.0.0.1', 80))
client = socket.create_connection(('127.0.0.1', 80))
server.accept()
measure('after', __import__)
";
    let lines = run_twice(&[GuestHost("one", &["python3", "-u", "-c", SCRIPT])]);
    assert!((100..250).contains(&logged(&lines, "before")), "{lines:#?}");
    assert!(logged(&lines, "native") < 10 && logged(&lines, "after") < 2, "{lines:#?}");
}
