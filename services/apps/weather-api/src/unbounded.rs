//! `ON_DATABASE_LOSS=crash`: models what killed the original's pods when both databases were down
//! under 100 requests per second.
//!
//! The known facts: the process died within seconds, 133 to 140 times in 36 days, under a memory
//! limit of 128 to 256 MiB. The model: every request is held until it gets a database, as with
//! Entity Framework's `EnableRetryOnFailure` over Npgsql's defaults (pool of 100, 15 s connect
//! timeout, 30 s statement timeout, six retries after 0, 1, 3, 7, 15 and 30 s). A request thus
//! waits about a minute, there is no load shedding, and each request holds buffers, a task and its
//! exceptions. The runtime needs 90 MiB; once waiting requests use the rest, the process runs out
//! of memory and exits. At 128 KiB each, that takes 304 requests: three seconds at 100 per second.
//!
//! Memory is only counted, not allocated, so that a run cannot fail for another reason.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use axum::body::Bytes;
use squall_host::Host;
use squall_resilient::Deadline;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::config::{Config, DatabaseLimits};
use crate::failure::StatementFailure;
use crate::pool::{ConnectionLease, ConnectionPool};
use crate::request::{WeatherChange, WeatherQuery, WriteResult};
use crate::{change, query};

/// Modelled memory use of the runtime before the first request, in bytes.
const RUNTIME_BYTES: u64 = 90 << 20;

/// Modelled memory use of one waiting request, in bytes.
const REQUEST_BYTES: u64 = 128 << 10;

/// Delay before each retry, in seconds (`ExecutionStrategy.GetNextDelay`, without jitter).
const DELAYS_S: [u64; 6] = [0, 1, 3, 7, 15, 30];

/// The process exceeded its modelled memory limit.
#[derive(Debug, thiserror::Error)]
#[error(
    "out of memory: {requests} requests waiting for the database exceed the limit of {limit} bytes (ON_DATABASE_LOSS=crash)"
)]
pub struct OutOfMemory {
    requests: u64,
    limit: u64,
}

pub(crate) struct UnboundedRequests {
    leader: ConnectionPool,
    replica: ConnectionPool,
    is_n_plus_1: bool,
    memory: Arc<Memory>,
}

/// The modelled memory use of the process.
pub(crate) struct Memory {
    limit: u64,
    in_flight: AtomicU64,
    is_over: AtomicBool,
    over: Notify,
}

impl UnboundedRequests {
    pub(crate) fn new(config: &Config, host: &Host, limit: u64) -> Self {
        let limits = DatabaseLimits {
            pool_max: 100,
            queue_max: usize::MAX,
            acquire_timeout: Duration::from_secs(15),
            connect_timeout: Duration::from_secs(15),
            statement_timeout: Duration::from_secs(30),
            ..config.limits
        };
        let replica = config.replica.as_ref().unwrap_or(&config.leader);
        Self {
            leader: ConnectionPool::new(host.clone(), config.leader.clone(), limits),
            replica: ConnectionPool::new(host.clone(), replica.clone(), limits),
            is_n_plus_1: config.is_n_plus_1,
            memory: Arc::new(Memory {
                limit,
                in_flight: AtomicU64::new(0),
                is_over: AtomicBool::new(false),
                over: Notify::new(),
            }),
        }
    }

    pub(crate) fn memory(&self) -> Arc<Memory> {
        self.memory.clone()
    }

    pub(crate) async fn read(
        &self,
        read: &WeatherQuery,
    ) -> Result<Option<Bytes>, StatementFailure> {
        let _held = self.memory.hold();
        let mut delays = DELAYS_S.iter();
        loop {
            let answer = match open(&self.replica).await {
                Ok(lease) => {
                    let connection = &lease.connection;
                    let answer =
                        query::run(connection, read, self.is_n_plus_1, no_deadline()).await;
                    end(lease, &answer);
                    answer
                }
                Err(failure) => Err(failure),
            };
            match (answer, delays.next()) {
                (Err(failure), Some(delay)) if failure.is_database_failure() => {
                    sleep(Duration::from_secs(*delay)).await;
                }
                (answer, _) => return answer,
            }
        }
    }

    /// Runs a write with retries. Unlike the original, it never retries a write that may have been
    /// applied: this mode does not model lost or duplicate writes.
    pub(crate) async fn write(
        &self,
        write: &WeatherChange,
    ) -> Result<WriteResult, StatementFailure> {
        let _held = self.memory.hold();
        let mut delays = DELAYS_S.iter();
        loop {
            let made = match open(&self.leader).await {
                Ok(lease) => {
                    let made = change::run(&lease.connection, write, no_deadline()).await;
                    end(lease, &made);
                    made
                }
                Err(failure) => Err(failure),
            };
            match (made, delays.next()) {
                (Err(failure @ StatementFailure::NotDone { .. }), Some(delay))
                    if failure.is_database_failure() =>
                {
                    sleep(Duration::from_secs(*delay)).await;
                }
                (made, _) => return made,
            }
        }
    }
}

impl Memory {
    /// Waits until the memory limit is exceeded.
    pub(crate) async fn exhausted(&self) -> OutOfMemory {
        while !self.is_over.load(Ordering::Relaxed) {
            self.over.notified().await;
        }
        OutOfMemory { requests: self.in_flight.load(Ordering::Relaxed), limit: self.limit }
    }

    fn hold(&self) -> MemoryReservation<'_> {
        let inside = self.in_flight.fetch_add(1, Ordering::Relaxed) + 1;
        if RUNTIME_BYTES + inside * REQUEST_BYTES > self.limit {
            self.is_over.store(true, Ordering::Relaxed);
            self.over.notify_one();
        }
        MemoryReservation(self)
    }
}

struct MemoryReservation<'a>(&'a Memory);

impl Drop for MemoryReservation<'_> {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

async fn open(pool: &ConnectionPool) -> Result<ConnectionLease<'_>, StatementFailure> {
    let place = pool
        .acquire_permit(no_deadline())
        .await
        .map_err(|_| StatementFailure::unavailable("the connection pool has been exhausted"))?;
    pool.connection(place, no_deadline()).await
}

fn end<T>(lease: ConnectionLease<'_>, result: &Result<T, StatementFailure>) {
    if !result.as_ref().is_err_and(StatementFailure::is_database_failure) {
        lease.release();
    }
}

/// Returns a deadline that never expires, so that only the pool's timeouts apply.
fn no_deadline() -> Deadline {
    Deadline::after(Duration::MAX)
}
