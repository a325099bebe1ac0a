//! Tests that host faults affect guests.

use std::net::SocketAddr;
use std::time::Duration;

use squall_engine::{Control, HostId};
use squall_fault::clock::ClockSkew;
use squall_fault::disk::{ByteFilling, DiskEffect, DiskOperation, DiskRule};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{
    GuestHost, InjectFault, RESTART, RunOptions, address, assert_deterministic, cpu_model,
    disk_rule, run_for, set_disk, simulate,
};

/// A server that appends a byte to a file per connection and replies with the previous size and the
/// time. It syncs only when that size is odd.
const COUNTER: &str = "import os, socket, time
file = os.open('/tmp/count', os.O_RDWR | os.O_CREAT | os.O_APPEND)
listener = socket.create_server(('0.0.0.0', 80))
while True:
    connection, _ = listener.accept()
    number = os.lseek(file, 0, os.SEEK_END)
    os.write(file, b'x')
    if number % 2: os.fsync(file)
    connection.sendall(f'{number} {int(time.time())}'.encode())
    connection.close()
";

/// Connects to the server and returns its response or the error.
async fn request_count(host: &squall_host::Host) -> String {
    let attempt = async {
        let server = SocketAddr::new(address(0).into(), 80);
        let mut stream = host.net.connect(server).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        std::io::Result::Ok(response)
    };
    match tokio::time::timeout(Duration::from_secs(3), attempt).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no answer".to_owned(),
    }
}

/// Sends five requests a second apart, and injects a fault after the third. Returns the responses.
fn responses_around_fault(program: &str, fault: InjectFault) -> Vec<String> {
    let first = assert_deterministic(|| {
        let hosts = [GuestHost("counter", &["python3", "-u", "-c", program])];
        let options = RunOptions { fault: Some(fault), ..RunOptions::default() };
        simulate(options, &hosts, |host| {
            Box::pin(async move {
                let mut responses = Vec::new();
                for _ in 0..5 {
                    responses.push(request_count(&host).await);
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                responses.join("\n")
            })
        })
    });
    first.value.lines().map(str::to_owned).collect()
}

fn numbers(responses: &[String]) -> Vec<&str> {
    responses.iter().filter_map(|response| response.split(' ').next()).collect()
}

#[test]
#[needs(GUESTS, PYTHON)]
fn files_survive_kill_and_restart() {
    let responses = responses_around_fault(COUNTER, RESTART);
    assert_eq!(numbers(&responses), ["0", "1", "2", "3", "4"], "{responses:?}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn clock_skew_is_visible_to_guest() {
    let responses = responses_around_fault(COUNTER, |control, host| {
        let skew = ClockSkew { offset_ns: 3_600_000_000_000, drift_ppm: 0.0 };
        control.set_clock(host, skew);
        false
    });
    let times: Vec<i64> =
        responses.iter().filter_map(|response| response.split(' ').nth(1)?.parse().ok()).collect();
    let steps: Vec<i64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(steps, [1, 1, 3_601, 1], "{responses:?}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn paused_guest_does_not_respond() {
    let responses = responses_around_fault(COUNTER, |control, host| {
        control.pause(host);
        false
    });
    assert_eq!(numbers(&responses)[..3], ["0", "1", "2"], "{responses:?}");
    assert_eq!(responses[3..], ["no answer", "no answer"], "{responses:?}");
}

/// Writes and reads a file every second, and prints the result and the duration.
const DISK_IO: &str = "import os, time
file = os.open('/tmp/log', os.O_RDWR | os.O_CREAT)
while True:
    began = time.monotonic()
    try:
        os.write(file, b'abcd')
        said = os.pread(file, 4, 0)
    except OSError as error:
        said = os.strerror(error.errno)
    print(said, round(time.monotonic() - began, 1))
    time.sleep(1)
";

/// Runs the program with a disk fault. Returns its first log line, from before the fault, and its
/// last log line.
fn output_around_fault(fault: InjectFault) -> [String; 2] {
    let first = assert_deterministic(|| {
        let options = RunOptions { fault: Some(fault), ..RunOptions::default() };
        let hosts = [GuestHost("scribe", &["python3", "-u", "-c", DISK_IO])];
        run_for(6, options, &hosts)
    });
    let output = first.output();
    [output[0], output[output.len() - 1]].map(str::to_owned)
}

pub(crate) fn inject_disk_fault(control: &Control, host: HostId, effect: DiskEffect) -> bool {
    let rule = disk_rule(&[DiskOperation::Append, DiskOperation::Read], effect);
    set_disk(control, host, DiskRule { path: Some("/tmp/*".to_owned()), ..rule })
}

#[test]
#[needs(GUESTS, PYTHON)]
fn disk_latency_errors_and_corruption_affect_guest() {
    let slow = output_around_fault(|control, host| {
        inject_disk_fault(control, host, DiskEffect::Delay(Duration::from_millis(300)))
    });
    assert_eq!(slow, ["b'abcd' 0.0", "b'abcd' 0.6"]);
    let broken = output_around_fault(|control, host| {
        inject_disk_fault(control, host, DiskEffect::Errno(libc::EIO))
    });
    assert_eq!(broken, ["b'abcd' 0.0", "Input/output error 0.0"]);
    let wrong = output_around_fault(|control, host| {
        let corruption =
            DiskEffect::Corrupt { filling: ByteFilling::Zero, occurrences_max: 1, length_max: 4 };
        inject_disk_fault(control, host, corruption)
    });
    assert!(wrong[1].contains("\\x00"), "{wrong:?}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn cpu_per_request_adds_latency_and_counts_against_quota() {
    let answered_after = |cpu| {
        let options =
            RunOptions { cpu_per_request: Duration::from_millis(50), cpu, ..RunOptions::default() };
        let hosts = [GuestHost("counter", &["python3", "-u", "-c", ECHO])];
        let test_run = simulate(options, &hosts, |host| {
            Box::pin(async move {
                let server = SocketAddr::new(address(0).into(), 80);
                let mut stream = host.net.connect(server).await.unwrap();
                let start = tokio::time::Instant::now();
                for _ in 0..4 {
                    stream.write_all(b"x").await.unwrap();
                    stream.read_u8().await.unwrap();
                }
                start.elapsed().as_millis().to_string()
            })
        });
        test_run.value.parse::<u64>().unwrap()
    };
    assert!((200..210).contains(&answered_after(None)));
    assert!((200..210).contains(&answered_after(Some(cpu_model(1, None)))));
    // A quota of 0.2 CPUs, granted at the start of each 100 ms period.
    assert!((800..1_100).contains(&answered_after(Some(cpu_model(1, Some(0.2))))));
}

const ECHO: &str = "import socket
connection, _ = socket.create_server(('0.0.0.0', 80)).accept()
while data := connection.recv(1): connection.sendall(data)
";

#[test]
#[needs(GUESTS)]
fn guests_share_a_volume() {
    let options = RunOptions { shared: Some("/var/shared"), ..RunOptions::default() };
    let hosts = [
        GuestHost("writer", &["sh", "-c", "sleep 1; echo hello > /var/shared/file"]),
        GuestHost("reader", &["sh", "-c", "ls /var/shared; sleep 2; cat /var/shared/file"]),
    ];
    let test_run = run_for(1, options, &hosts);
    assert_eq!(test_run.lines.len(), 1, "{:#?}", test_run.lines);
    assert!(test_run.lines[0].ends_with("reader: hello"), "{:#?}", test_run.lines);
}

#[test]
#[needs(GUESTS)]
fn disk_full_fault_affects_an_empty_shared_volume() {
    let fault: InjectFault = |control, host| {
        let rule = disk_rule(&[DiskOperation::Append], DiskEffect::Errno(libc::ENOSPC));
        set_disk(control, host, rule)
    };
    let options = RunOptions {
        shared: Some("/var/shared"),
        fault: Some(fault),
        fault_after: Some(Duration::from_millis(500)),
        ..RunOptions::default()
    };
    let script = "echo a > /tmp/file; exec 3> /var/shared/file 2> /dev/null; sleep 1
        echo a >&3 || echo failed";
    let test_run = run_for(0, options, &[GuestHost("one", &["sh", "-c", script])]);
    assert!(test_run.output().contains(&"failed"), "{:#?}", test_run.lines);
}
