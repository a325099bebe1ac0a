//! Measures the cost per event for the same traffic on 9 to 999 hosts, and the memory used per
//! host.
//!
//!     cargo bench -p squall-engine --bench scale [-- HOSTS...]
//!
//! Each size runs with N and with 2N requests. The difference excludes the cost of host setup and
//! teardown.
#![allow(clippy::unwrap_used)]

mod workload;

use std::time::{Duration, Instant};

use workload::on_squall::simulate;
use workload::{PAUSE, Work};

/// Number of requests in the first run. The second run sends twice as many.
const REQUESTS: u32 = 19_980;
/// Runs per measurement. The fastest counts, because other load on the machine only adds time.
const RUNS: u32 = 3;

fn main() {
    let mut first_us = None;
    println!("hosts  set-up ms  events     us/event  relative to first");
    let mut peaks_kib = Vec::new();
    for hosts in sizes() {
        let one = best(hosts, REQUESTS);
        let two = best(hosts, 2 * REQUESTS);
        let events = two.0 - one.0;
        let us = (two.1 - one.1).as_secs_f64() * 1e6 / events as f64;
        let setup = one.1.as_secs_f64() * 1e3 - us * one.0 as f64 / 1e3;
        let ratio = us / *first_us.get_or_insert(us);
        println!("{hosts:5}  {setup:9.1}  {events:9}  {us:8.3}  {ratio:17.2}");
        peaks_kib.push((u64::from(hosts), peak_kib()));
    }
    if let [few, .., many] = peaks_kib.as_slice() {
        let per_host = (many.1 - few.1) / (many.0 - few.0);
        println!("memory per host, including its process: {per_host} KiB");
    }
}

/// Returns the host counts from the command line, or a default list.
fn sizes() -> Vec<u16> {
    let requested: Vec<u16> =
        std::env::args().filter_map(|argument| argument.parse().ok()).collect();
    if requested.is_empty() { vec![9, 99, 333, 999] } else { requested }
}

/// Returns the peak resident set size of this process, in KiB.
fn peak_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let number = line.and_then(|line| line.split_whitespace().next());
    number.unwrap().parse().unwrap()
}

fn best(hosts: u16, requests: u32) -> (u64, Duration) {
    (0..RUNS)
        .map(|_| {
            let start = Instant::now();
            let events = simulate(Work {
                // Keep the total request rate independent of the number of clients.
                pause: PAUSE * u32::from(hosts) / 9,
                ..Work::new(hosts, requests)
            });
            (events, start.elapsed())
        })
        .min_by_key(|(_, elapsed)| *elapsed)
        .unwrap()
}
