//! Tests services started by the binary: serving, shutdown on SIGTERM, and error reporting.

use std::io::{Read, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Output, Stdio};

use squall_testing::{command, free_address, wait_for};

/// A real TCP socket, with which the test connects to the service process.
#[allow(clippy::disallowed_types)]
type TcpStream = std::net::TcpStream;
#[allow(clippy::disallowed_types)]
type TcpListener = std::net::TcpListener;

fn config(name: &str, text: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::write(&path, text).expect("the directory for tests is writable");
    path
}

fn nginx(path: &PathBuf) -> Child {
    command(env!("CARGO_BIN_EXE_squall-service"))
        .arg("nginx")
        .arg("-c")
        .arg(path)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary runs")
}

fn end(child: Child) -> Output {
    child.wait_with_output().expect("the child process exists")
}

fn get(address: SocketAddr) -> String {
    let mut stream = wait_for("the server to listen", || TcpStream::connect(address).ok());
    let request = "GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n";
    stream.write_all(request.as_bytes()).expect("the request is sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("the server responds");
    answer
}

#[test]
fn service_serves_and_exits_cleanly_on_sigterm() {
    let address = free_address();
    let text = format!(
        "events {{}}\nhttp {{\n  server {{\n    listen {address};\n    return 204;\n  }}\n}}\n"
    );
    let child = nginx(&config("serve.conf", &text));
    let answer = get(address);
    assert!(answer.starts_with("HTTP/1.1 204"), "{answer}");
    let kill = format!("kill -TERM {}", child.id());
    let signalled = command("sh").args(["-c", &kill]).status().unwrap();
    assert!(signalled.success());
    let output = end(child);
    let logs = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{logs}");
}

#[test]
fn invalid_config_reports_location_and_exits_with_254() {
    let path = config("bad.conf", "events {}\nhttp {\n  no_such_directive on;\n}\n");
    let output = end(nginx(&path));
    let text = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(254), "{text}");
    let place = format!("{}:3: ", path.display());
    assert!(text.contains(&place) && text.contains("no_such_directive"), "{text}");
}

#[test]
fn port_in_use_exits_with_1() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("a bound socket");
    let text = format!("events {{}}\nhttp {{ server {{ listen {address}; return 204; }} }}\n");
    let output = end(nginx(&config("taken.conf", &text)));
    let logs = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{logs}");
    assert!(logs.contains(&address.to_string()), "{logs}");
}

#[test]
fn pg_isready_detects_server_start_and_stop() {
    let address = free_address();
    let is_ready = || {
        command(env!("CARGO_BIN_EXE_squall-service"))
            .args(["exec", "pg_isready", "-h", "127.0.0.1", "-p"])
            .arg(address.port().to_string())
            .status()
            .expect("the binary runs")
            .code()
    };
    assert_eq!(is_ready(), Some(2));
    let data = concat!(env!("CARGO_TARGET_TMPDIR"), "/pg-data");
    let _ = std::fs::remove_dir_all(data); // left over from an earlier run
    let mut server = command(env!("CARGO_BIN_EXE_squall-service"))
        .args(["postgres", "-c", "listen_addresses=127.0.0.1", "-c"])
        .arg(format!("port={}", address.port()))
        .env("POSTGRES_PASSWORD", "secret")
        .env("PGDATA", data)
        .stderr(Stdio::null())
        .spawn()
        .expect("the binary runs");
    wait_for("the server to be ready", || (is_ready() == Some(0)).then_some(()));
    server.kill().expect("the child process exists");
    server.wait().expect("the child process exists");
    assert_eq!(is_ready(), Some(2));
}
