//! What happens to hosts happens to guests.

use std::net::SocketAddr;
use std::time::Duration;

use squall_engine::{Control, HostId};
use squall_fault::clock::ClockSkew;
use squall_fault::cpu::CpuModel;
use squall_fault::disk::{ByteFilling, DiskEffect, DiskOperation, DiskRule};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::world::{Course, Harm, Machine, address, has, play_with};

/// Answers each connection with the numbers in its file, after it has added the next one. What it says is synced, but
/// for odd numbers.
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

/// Tells what it has found in a folder that it had synced, with files that it had not.
const FINDER: &str = "import os, socket
os.makedirs('/tmp/own', exist_ok=True)
found = sorted(os.listdir('/tmp/own'))
if not found:
    for name in 'made', 'named': open('/tmp/own/' + name, 'w').close()
    os.rename('/tmp/own/named', '/tmp/own/renamed')
    os.fsync(os.open('/tmp/own', os.O_RDONLY))
    open('/tmp/own/late', 'w').close()
listener = socket.create_server(('0.0.0.0', 80))
while True:
    connection, _ = listener.accept()
    connection.sendall(','.join(found).encode())
    connection.close()
";

/// What the program says, or why it says nothing.
async fn count(host: &squall_host::Host) -> String {
    let asked = async {
        let server = SocketAddr::new(address(0).into(), 80);
        let mut stream = host.net.connect(server).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        std::io::Result::Ok(answer)
    };
    match tokio::time::timeout(Duration::from_secs(3), asked).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no answer".to_owned(),
    }
}

/// Asks every second, and does something to the program's machine before the third question.
fn asked(program: &str, harm: Harm) -> Vec<String> {
    let once = || {
        let machines = [Machine("counter", &["python3", "-u", "-c", program])];
        let course = Course { harm: Some(harm), ..Course::default() };
        play_with(course, &machines, |host| {
            Box::pin(async move {
                let mut answers = Vec::new();
                for _ in 0..5 {
                    answers.push(count(&host).await);
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                answers.join("\n")
            })
        })
    };
    let first = once();
    assert_eq!(first, once());
    first.value.lines().map(str::to_owned).collect()
}

fn numbers(answers: &[String]) -> Vec<&str> {
    answers.iter().filter_map(|answer| answer.split(' ').next()).collect()
}

#[test]
fn a_killed_program_finds_its_files_again() {
    if !has("python3") {
        return;
    }
    let answers = asked(COUNTER, |control, host| {
        control.kill(host);
        true
    });
    assert_eq!(numbers(&answers), ["0", "1", "2", "3", "4"], "{answers:?}");
}

#[test]
fn a_loss_of_power_takes_what_was_not_synced() {
    if !has("python3") {
        return;
    }
    let answers = asked(COUNTER, |control, host| {
        control.power_off(host);
        control.power_on(host);
        true
    });
    // The third `x` was written and not synced.
    assert_eq!(numbers(&answers), ["0", "1", "2", "2", "3"], "{answers:?}");
}

#[test]
fn a_loss_of_power_leaves_the_names_of_a_synced_folder() {
    if !has("python3") {
        return;
    }
    let answers = asked(FINDER, |control, host| {
        control.power_off(host);
        control.power_on(host);
        true
    });
    let found = "made,renamed";
    assert_eq!(numbers(&answers), ["", "", "", found, found], "{answers:?}");
}

#[test]
fn a_clock_that_is_off_is_off_for_the_program() {
    if !has("python3") {
        return;
    }
    let answers = asked(COUNTER, |control, host| {
        let skew = ClockSkew { offset_ns: 3_600_000_000_000, drift_ppm: 0.0 };
        control.set_clock(host, skew);
        false
    });
    let times: Vec<i64> =
        answers.iter().filter_map(|answer| answer.split(' ').nth(1)?.parse().ok()).collect();
    let steps: Vec<i64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(steps, [1, 1, 3_601, 1], "{answers:?}");
}

#[test]
fn a_paused_program_answers_nobody() {
    if !has("python3") {
        return;
    }
    let answers = asked(COUNTER, |control, host| {
        control.pause(host);
        false
    });
    assert_eq!(numbers(&answers)[..3], ["0", "1", "2"], "{answers:?}");
    assert_eq!(answers[3..], ["no answer", "no answer"], "{answers:?}");
}

/// Writes to its disk and reads from it, each second, and says what came of it and how long it took.
const SCRIBE: &str = "import os, time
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

/// What the scribe says before its disk is disturbed, and at the end.
fn written(harm: Harm) -> [String; 2] {
    let once = || {
        let course = Course { harm: Some(harm), ..Course::default() };
        let machines = [Machine("scribe", &["python3", "-u", "-c", SCRIBE])];
        play_with(course, &machines, |_| {
            Box::pin(async {
                tokio::time::sleep(Duration::from_secs(6)).await;
                String::new()
            })
        })
    };
    let first = once();
    assert_eq!(first, once());
    let said = |line: Option<&String>| line.unwrap().split_once(": ").unwrap().1.to_owned();
    [said(first.lines.first()), said(first.lines.last())]
}

pub(crate) fn disturb(control: &Control, host: HostId, effect: DiskEffect) -> bool {
    let rule = DiskRule {
        path: Some("/tmp/*".to_owned()),
        operations: vec![DiskOperation::Append, DiskOperation::Read],
        probability: 1.0,
        effect,
        met: Default::default(),
    };
    control.set_disk(host, vec![rule]);
    false
}

#[test]
fn a_disk_that_is_slow_fails_or_errs_does_so_for_the_program() {
    if !has("python3") {
        return;
    }
    let slow = written(|control, host| {
        disturb(control, host, DiskEffect::Delay(Duration::from_millis(300)))
    });
    assert_eq!(slow, ["b'abcd' 0.0", "b'abcd' 0.6"]);
    let broken = written(|control, host| disturb(control, host, DiskEffect::Errno(libc::EIO)));
    assert_eq!(broken, ["b'abcd' 0.0", "Input/output error 0.0"]);
    let wrong = written(|control, host| {
        let mistake =
            DiskEffect::Mistake { filling: ByteFilling::Zero, occurrences_max: 1, length_max: 4 };
        disturb(control, host, mistake)
    });
    assert!(wrong[1].contains("\\x00"), "{wrong:?}");
}

#[test]
fn what_a_program_computes_takes_its_time_and_its_quota() {
    if !has("python3") {
        return;
    }
    let answered_after = |cpu| {
        let course = Course { computes: Duration::from_millis(50), cpu, ..Course::default() };
        let machines = [Machine("counter", &["python3", "-u", "-c", ECHO])];
        let played = play_with(course, &machines, |host| {
            Box::pin(async move {
                let server = SocketAddr::new(address(0).into(), 80);
                let mut stream = host.net.connect(server).await.unwrap();
                let began = tokio::time::Instant::now();
                for _ in 0..4 {
                    stream.write_all(b"x").await.unwrap();
                    stream.read_u8().await.unwrap();
                }
                began.elapsed().as_millis().to_string()
            })
        });
        played.value.parse::<u64>().unwrap()
    };
    let cpu = |limit| CpuModel { cores: 1, limit, poll: Duration::from_micros(10), spread: 0.0 };
    assert!((200..210).contains(&answered_after(None)));
    assert!((200..210).contains(&answered_after(Some(cpu(None)))));
    // A fifth of a processor, of which each period of 100 ms gives its part at once.
    assert!((800..1_100).contains(&answered_after(Some(cpu(Some(0.2))))));
}

const ECHO: &str = "import socket
connection, _ = socket.create_server(('0.0.0.0', 80)).accept()
while data := connection.recv(1): connection.sendall(data)
";

#[test]
fn machines_share_a_volume() {
    if !has("sh") {
        return;
    }
    let course = Course { shared: Some("/var/shared"), ..Course::default() };
    let machines = [
        Machine("writer", &["sh", "-c", "sleep 1; echo hello > /var/shared/file"]),
        Machine("reader", &["sh", "-c", "ls /var/shared; sleep 2; cat /var/shared/file"]),
    ];
    let played = play_with(course, &machines, |_| {
        Box::pin(async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            String::new()
        })
    });
    assert_eq!(played.lines.len(), 1, "{:#?}", played.lines);
    assert!(played.lines[0].ends_with("reader: hello"), "{:#?}", played.lines);
}
