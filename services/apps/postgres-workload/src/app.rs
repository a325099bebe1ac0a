//! Shared workload state: clock, output, row numbers and counters.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use squall_host::Host;
use squall_host::metrics::MetricCounter;
use squall_resilient::random::RandomGenerator;
use tokio::time::Instant;

use crate::config::Config;
use crate::line::{WorkloadEvent, WorkloadLogLine};

pub(crate) struct PostgresWorkload {
    pub(crate) config: Config,
    pub(crate) host: Host,
    /// A random id that identifies the rows written by this process.
    pub(crate) run: String,
    began: Instant,
    numbers: AtomicU64,
    /// Write outcome counters per member, in configuration order.
    pub(crate) counts: Vec<WriteCounters>,
    pub(crate) finished: AtomicBool,
}

/// The number of writes to one member, by outcome.
#[derive(Default)]
pub(crate) struct WriteCounters {
    pub(crate) done: MetricCounter,
    pub(crate) refused: MetricCounter,
    pub(crate) unknown: MetricCounter,
    /// Writes that were not sent because the connection attempt failed.
    pub(crate) unreachable: MetricCounter,
}

impl PostgresWorkload {
    pub(crate) fn new(config: Config, host: Host) -> Self {
        Self {
            run: format!("{:08x}", RandomGenerator::from_os().bits() >> 32),
            began: Instant::now(),
            numbers: AtomicU64::new(0),
            counts: config.members.iter().map(|_| WriteCounters::default()).collect(),
            finished: AtomicBool::new(false),
            config,
            host,
        }
    }

    /// Returns the microseconds since the process started.
    pub(crate) fn now_us(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Returns the next unused row number, starting at 1.
    pub(crate) fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Logs an event that started at `began_us` and ends now, as one JSON line.
    pub(crate) fn log_event(&self, what: &WorkloadEvent<'_>, began_us: u64) {
        let line = WorkloadLogLine { pg_witness: 1, what, began_us, ended_us: self.now_us() };
        match serde_json::to_string(&line) {
            Ok(text) => self.host.out.line(&text),
            Err(error) => panic!("cannot serialize a log line: {error}"),
        }
    }

    pub(crate) fn log_start(&self) {
        let members = self.config.members.iter().map(|member| &*member.name);
        let start = WorkloadEvent::Start { run: &self.run, members: members.collect() };
        self.log_event(&start, 0);
    }

    pub(crate) fn log_message(&self, text: &str) {
        self.host.out.line(&format!("pg-witness: {text}"));
    }
}
