//! Benchmarks event throughput with real axum, hyper and tokio-postgres, and runs the same workload
//! on turmoil's `Sim`.
//!
//!     cargo bench -p squall-engine
//!
//! Hosts come in groups of three: a client sends 20 requests per second to a backend, which opens a
//! database connection for each request. `items/s` is events per second. The `idle` benchmarks have
//! no traffic.
#![allow(clippy::unwrap_used)]

mod workload;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use divan::Bencher;
use divan::counter::ItemsCount;
use squall_fault::cpu::CpuModel;
use tokio::time::sleep;
use workload::{LATENCY, PAUSE, Work, on_squall, postgres, query, send_request};

const REQUESTS: u32 = 1_000;

fn main() {
    divan::main();
}

mod on_turmoil {
    use super::*;
    use turmoil::net::{TcpListener, TcpStream};

    struct Listener(TcpListener);

    impl axum::serve::Listener for Listener {
        type Io = TcpStream;
        type Addr = SocketAddr;
        async fn accept(&mut self) -> (TcpStream, SocketAddr) {
            self.0.accept().await.unwrap()
        }
        fn local_addr(&self) -> io::Result<SocketAddr> {
            self.0.local_addr()
        }
    }

    pub(super) fn simulate(hosts: u16, requests: u32, idle: Duration) {
        let mut sim = turmoil::Builder::new()
            .simulation_duration(Duration::from_secs(100_000))
            .min_message_latency(LATENCY)
            .max_message_latency(LATENCY)
            .build();
        let groups = hosts / 3;
        for group in 0..groups {
            sim.host(format!("database{group}"), || async {
                let listener = TcpListener::bind("0.0.0.0:80").await?;
                loop {
                    let (stream, _) = listener.accept().await?;
                    tokio::spawn(postgres(stream));
                }
            });
            let database = format!("database{group}:80");
            sim.host(format!("backend{group}"), move || {
                let database = database.clone();
                let users =
                    move || async move { query(TcpStream::connect(database).await.unwrap()).await };
                async move {
                    let listener = Listener(TcpListener::bind("0.0.0.0:80").await?);
                    Ok(axum::serve(listener, Router::new().route("/users", get(users))).await?)
                }
            });
            let backend = format!("backend{group}:80");
            sim.client(format!("client{group}"), async move {
                sleep(Duration::from_millis(u64::from(group))).await;
                for _ in 0..requests / u32::from(groups) {
                    send_request(TcpStream::connect(&backend).await?).await;
                    sleep(PAUSE).await;
                }
                sleep(idle).await;
                Ok(())
            });
        }
        sim.run().unwrap();
    }
}

/// Runs the same total traffic on an increasing number of hosts.
#[divan::bench(args = [9, 51, 201], sample_count = 5, sample_size = 1)]
fn squall(bencher: Bencher, hosts: u16) {
    count_events(bencher, Work::new(hosts, REQUESTS));
}

fn count_events(bencher: Bencher, work: Work) {
    let events = on_squall::simulate(work);
    let bencher = bencher.counter(ItemsCount::new(events));
    bencher.bench_local(|| on_squall::simulate(work));
}

/// Like `squall`, but each server has a CPU model, as containers do. This adds at least one event
/// per task poll.
#[divan::bench(args = [9, 51, 201], sample_count = 5, sample_size = 1)]
fn squall_cpu(bencher: Bencher, hosts: u16) {
    let work = Work {
        cpu: Some(CpuModel { cores: 2, limit: None, poll: Duration::from_micros(10), spread: 0.3 }),
        ..Work::new(hosts, REQUESTS)
    };
    count_events(bencher, work);
}

#[divan::bench(args = [9, 51, 201], sample_count = 3, sample_size = 1)]
fn turmoil_sim(bencher: Bencher, hosts: u16) {
    bencher.bench_local(|| on_turmoil::simulate(hosts, REQUESTS, Duration::ZERO));
}

#[divan::bench(args = [9, 51], sample_count = 3, sample_size = 1)]
fn squall_idle(bencher: Bencher, hosts: u16) {
    let work = Work { idle: Duration::from_secs(60), ..Work::new(hosts, 0) };
    bencher.bench_local(|| on_squall::simulate(work));
}

#[divan::bench(args = [9, 51], sample_count = 3, sample_size = 1)]
fn turmoil_sim_idle(bencher: Bencher, hosts: u16) {
    bencher.bench_local(|| on_turmoil::simulate(hosts, 0, Duration::from_secs(60)));
}
