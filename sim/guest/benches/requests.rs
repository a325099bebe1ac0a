//! Measures a guest's request throughput in wall-clock time, and the cost of an idle guest.
//!
//!     cargo bench -p squall-guest [-- REQUESTS]
//!
//! The simulation, its clients and the guest share one CPU. Each load also runs with almost no
//! requests, to subtract the guest's startup time.
#![allow(clippy::unwrap_used)]

#[path = "../tests/it/harness.rs"]
#[allow(dead_code)]
mod harness;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures::future::join_all;
use harness::{GuestHost, RunOptions, address, simulate};
use squall_host::Host;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const CONNECTIONS: usize = 16;
const REQUESTS: usize = 20_000;

const NGINX: &str = "cat > /tmp/conf <<END
master_process off;
error_log stderr;
pid /tmp/pid;
events { worker_connections 64; }
http {
    access_log off;
    keepalive_requests 1000000;
    server { listen 8000; location / { return 200 'hello'; } }
}
END
exec nginx -c /tmp/conf -g 'daemon off;'";

const NODE: &str = "require('http').createServer((_, answer) => answer.end('hello')).listen(8000);";

fn main() {
    let mut arguments = std::env::args().skip(1);
    let requests = arguments.find_map(|argument| argument.parse().ok());
    let requests = requests.unwrap_or(REQUESTS);
    println!("program  requests/s  µs/request    ms per idle hour");
    let programs = [("nginx", ["sh", "-c", NGINX].as_slice()), ("node", &["node", "-e", NODE])];
    for (name, command) in programs {
        if std::process::Command::new(name).arg("-v").output().is_err() {
            println!("{name} is not in PATH");
            continue;
        }
        let first = measure_wall_time(command, CONNECTIONS, 0);
        let idle = measure_wall_time(command, CONNECTIONS, 3_600).saturating_sub(first);
        let all = measure_wall_time(command, CONNECTIONS + requests, 0) - first;
        let us = all.as_secs_f64() * 1e6 / requests as f64;
        println!("{name:12}  {:6.0}  {us:12.1}  {:16.1}", 1e6 / us, idle.as_secs_f64() * 1e3);
    }
}

/// Returns the wall-clock time needed to simulate `requests` requests followed by `idle_s` idle
/// seconds.
fn measure_wall_time(command: &[&str], requests: usize, idle_s: u64) -> Duration {
    let start = Instant::now();
    let test_run = simulate(RunOptions::with_seed(1), &[GuestHost("web", command)], move |host| {
        Box::pin(async move {
            let all = (0..CONNECTIONS).map(|_| send_requests(&host, requests / CONNECTIONS));
            let answered: usize = join_all(all).await.into_iter().sum();
            tokio::time::sleep(Duration::from_secs(idle_s)).await;
            answered.to_string()
        })
    });
    assert_eq!(
        test_run.value,
        (requests / CONNECTIONS * CONNECTIONS).to_string(),
        "{:#?}",
        test_run.lines
    );
    start.elapsed()
}

/// Sends requests sequentially over one connection.
async fn send_requests(host: &Host, requests: usize) -> usize {
    let server = SocketAddr::new(address(0).into(), 8000);
    let mut stream = host.net.connect(server).await.unwrap();
    let mut response = [0; 4096];
    for _ in 0..requests {
        stream.write_all(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n").await.unwrap();
        // The response is small enough to arrive in one read.
        assert!(stream.read(&mut response).await.unwrap() > 0);
    }
    requests
}
