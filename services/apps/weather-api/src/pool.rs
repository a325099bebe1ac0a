//! A bounded pool of connections to one address. Each connection serves one request at a time.
//!
//! deadpool-postgres and bb8-postgres do not fit: they connect through tokio's network, and their
//! recycling handles neither read-only servers nor our deadlines.
//!
//! Out of scope: a background task. Expired connections are detected at checkout.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use futures::future::join_all;
use squall_host::{Host, Mutex};
use squall_resilient::{Deadline, DeadlinePassed};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use crate::config::DatabaseLimits;
use crate::connection::DatabaseConnection;
use crate::connection_string::ConnectionTarget;
use crate::failure::StatementFailure;

pub(crate) struct ConnectionPool {
    host: Host,
    target: ConnectionTarget,
    limits: DatabaseLimits,
    /// One permit per connection that is in use or being opened. Idle connections are reused first,
    /// so the total never exceeds the number of permits.
    permits: Semaphore,
    idle: Mutex<Vec<Idle>>,
    waiting: AtomicUsize,
    opened: AtomicU64,
}

struct Idle {
    connection: DatabaseConnection,
    since: Instant,
}

pub(crate) struct PoolPermit<'a> {
    _permit: SemaphorePermit<'a>,
}

/// A checked-out connection. Dropping the lease closes the connection.
pub(crate) struct ConnectionLease<'a> {
    pub(crate) connection: DatabaseConnection,
    pool: &'a ConnectionPool,
    _place: PoolPermit<'a>,
}

pub(crate) struct PoolMetrics {
    pub(crate) in_use: usize,
    pub(crate) idle: usize,
    pub(crate) waiting: usize,
    /// Number of connection attempts since the service started.
    pub(crate) opened: u64,
}

impl ConnectionPool {
    pub(crate) fn new(host: Host, target: ConnectionTarget, limits: DatabaseLimits) -> Self {
        Self {
            host,
            target,
            limits,
            permits: Semaphore::new(limits.pool_max.min(Semaphore::MAX_PERMITS)),
            idle: Mutex::default(),
            waiting: AtomicUsize::new(0),
            opened: AtomicU64::new(0),
        }
    }

    /// Waits for a pool permit, in FIFO order.
    pub(crate) async fn acquire_permit(
        &self,
        deadline: Deadline,
    ) -> Result<PoolPermit<'_>, StatementFailure> {
        let _waits = WaiterGuard::new(&self.waiting);
        match deadline.at_most(self.limits.acquire_timeout).bound(self.permits.acquire()).await {
            Ok(Ok(permit)) => Ok(PoolPermit { _permit: permit }),
            Ok(Err(_)) => Err(StatementFailure::transient("this instance is stopping")),
            Err(DeadlinePassed) => {
                Err(StatementFailure::transient("timed out waiting for a pooled connection"))
            }
        }
    }

    /// Returns the most recently used idle connection, or opens a new one.
    pub(crate) async fn connection<'a>(
        &'a self,
        place: PoolPermit<'a>,
        deadline: Deadline,
    ) -> Result<ConnectionLease<'a>, StatementFailure> {
        let connection = match self.take() {
            Some(connection) => connection,
            None => {
                self.opened.fetch_add(1, Ordering::Relaxed);
                DatabaseConnection::open(&self.host, &self.target, &self.limits, deadline).await?
            }
        };
        Ok(ConnectionLease { connection, pool: self, _place: place })
    }

    /// Drops all idle connections, since a failure on one probably affects the others.
    pub(crate) fn clear(&self) {
        self.idle.lock().clear();
    }

    /// Closes the pool and gracefully terminates all idle connections.
    pub(crate) async fn close(&self) {
        self.permits.close();
        let idle = std::mem::take(&mut *self.idle.lock());
        join_all(idle.into_iter().map(|idle| idle.connection.close())).await;
    }

    pub(crate) fn metrics(&self) -> PoolMetrics {
        PoolMetrics {
            in_use: self.limits.pool_max - self.permits.available_permits(),
            idle: self.idle.lock().len(),
            waiting: self.waiting.load(Ordering::Relaxed),
            opened: self.opened.load(Ordering::Relaxed),
        }
    }

    fn take(&self) -> Option<DatabaseConnection> {
        while let Some(idle) = self.idle.lock().pop() {
            let connection = idle.connection;
            let is_old = idle.since.elapsed() > self.limits.idle_max
                || connection.since.elapsed() > self.limits.lifetime_max;
            match (connection.is_closed(), is_old) {
                (true, _) => {}
                (false, true) => drop(tokio::spawn(connection.close())),
                (false, false) => return Some(connection),
            }
        }
        None
    }
}

impl ConnectionLease<'_> {
    /// Returns the connection to the pool, unless it is closed or in a transaction.
    pub(crate) fn release(self) {
        if !self.connection.is_closed() && !self.connection.in_transaction {
            self.pool.idle.lock().push(Idle { connection: self.connection, since: Instant::now() });
        }
    }
}

/// Guard that counts a waiting request until dropped, including on cancellation.
struct WaiterGuard<'a>(&'a AtomicUsize);

impl<'a> WaiterGuard<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
