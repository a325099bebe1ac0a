//! A database endpoint protected by a bounded queue, a circuit breaker and a connection pool.
//!
//! Reads and writes have separate instances, so an outage of one endpoint does not affect the
//! other.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use squall_host::Host;
use squall_host::output::StandardOutput;
use squall_resilient::breaker::{BreakerStatus, GuardedCall};
use squall_resilient::{CircuitBreaker, Deadline, LoadShedder, ShedderPermit};

use crate::config::DatabaseLimits;
use crate::connection::DatabaseConnection;
use crate::connection_string::ConnectionTarget;
use crate::failure::StatementFailure;
use crate::pool::{ConnectionLease, ConnectionPool, PoolMetrics};

pub(crate) struct GuardedDatabase {
    /// The endpoint's name in logs and metrics: `leader` or `replica`.
    pub(crate) name: &'static str,
    queue: LoadShedder,
    queue_max: usize,
    breaker: CircuitBreaker,
    pool: ConnectionPool,
    shed: AtomicU64,
    opened: AtomicU64,
    is_circuit_open: AtomicBool,
    out: StandardOutput,
}

/// A connection checked out for one request. Report the result with [`Session::end`].
#[must_use]
pub(crate) struct Session<'a> {
    database: &'a GuardedDatabase,
    lease: ConnectionLease<'a>,
    call: GuardedCall<'a>,
    _inside: ShedderPermit,
}

/// A snapshot of one database endpoint's metrics.
pub(crate) struct DatabaseStats {
    pub(crate) name: &'static str,
    pub(crate) pool: PoolMetrics,
    pub(crate) breaker: BreakerStatus,
    /// The number of times the circuit breaker has opened.
    pub(crate) opened: u64,
    pub(crate) queue: usize,
    pub(crate) queue_max: usize,
    /// Requests rejected because the queue was full.
    pub(crate) shed: u64,
}

impl GuardedDatabase {
    pub(crate) fn new(
        name: &'static str,
        host: &Host,
        target: ConnectionTarget,
        limits: DatabaseLimits,
    ) -> Self {
        Self {
            name,
            queue: LoadShedder::new(limits.queue_max),
            queue_max: limits.queue_max,
            breaker: CircuitBreaker::new(limits.breaker_failures, limits.breaker_cooldown),
            pool: ConnectionPool::new(host.clone(), target, limits),
            shed: AtomicU64::new(0),
            opened: AtomicU64::new(0),
            is_circuit_open: AtomicBool::new(false),
            out: host.out.clone(),
        }
    }

    /// Acquires a connection, subject to the queue limit, the circuit breaker and `deadline`.
    pub(crate) async fn acquire(
        &self,
        deadline: Deadline,
    ) -> Result<Session<'_>, StatementFailure> {
        let inside = self.queue.try_enter().map_err(|_| {
            self.shed.fetch_add(1, Ordering::Relaxed);
            StatementFailure::Busy
        })?;
        // If the breaker is open, fail without waiting for a pool slot.
        match self.breaker.status() {
            BreakerStatus::Open { wait } if !wait.is_zero() => {
                return Err(StatementFailure::CircuitOpen { wait });
            }
            _ => {}
        }
        let place = self.pool.acquire_permit(deadline).await?;
        let call = self
            .breaker
            .enter()
            .map_err(|open| StatementFailure::CircuitOpen { wait: open.wait })?;
        match self.pool.connection(place, deadline).await {
            Ok(lease) => Ok(Session { database: self, lease, call, _inside: inside }),
            Err(failure) => {
                self.record_result(call, Some(&failure));
                Err(failure)
            }
        }
    }

    pub(crate) fn is_circuit_open(&self) -> bool {
        self.is_circuit_open.load(Ordering::Relaxed)
    }

    /// Waits until `end` for in-flight requests, then closes the pool to new requests.
    pub(crate) async fn close(&self, end: Deadline) {
        let _ = end.bound(self.queue.drain()).await;
        self.pool.close().await;
    }

    pub(crate) fn state(&self) -> DatabaseStats {
        DatabaseStats {
            name: self.name,
            pool: self.pool.metrics(),
            breaker: self.breaker.status(),
            opened: self.opened.load(Ordering::Relaxed),
            queue: self.queue.in_flight(),
            queue_max: self.queue_max,
            shed: self.shed.load(Ordering::Relaxed),
        }
    }

    /// Reports a result to the circuit breaker, and logs when the endpoint goes down or recovers.
    fn record_result(&self, call: GuardedCall<'_>, failure: Option<&StatementFailure>) {
        match failure.filter(|failure| failure.is_database_failure()) {
            None => {
                call.succeeded();
                if self.is_circuit_open.swap(false, Ordering::Relaxed) {
                    self.out.line(&format!("{}: circuit breaker closed", self.name));
                }
            }
            Some(failure) => {
                call.failed();
                self.pool.clear();
                let is_open = matches!(self.breaker.status(), BreakerStatus::Open { .. });
                if is_open {
                    self.opened.fetch_add(1, Ordering::Relaxed);
                }
                if is_open && !self.is_circuit_open.swap(true, Ordering::Relaxed) {
                    self.out.line(&format!("{}: circuit breaker opened: {failure}", self.name));
                }
            }
        }
    }
}

impl Session<'_> {
    pub(crate) fn connection(&mut self) -> &mut DatabaseConnection {
        &mut self.lease.connection
    }

    /// Reports the result to the circuit breaker, and returns the connection to the pool if it is
    /// reusable.
    pub(crate) fn end<T>(self, result: Result<T, StatementFailure>) -> Result<T, StatementFailure> {
        let failure = result.as_ref().err();
        let is_of_use = failure.is_none_or(|failure| !failure.is_database_failure());
        self.database.record_result(self.call, failure);
        if is_of_use {
            self.lease.release();
        }
        result
    }
}
