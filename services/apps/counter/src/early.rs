//! Mode `lock-early-release`: reproduces the original service, including its bug.
//!
//! Each request acquires the lock under its own lease and releases it immediately, because the
//! original follows its deferred unlock with an explicit one. The get and put that follow are
//! unprotected, and the value passes through a variable shared by all requests, so increments are
//! lost even without faults. Not reproduced: unbounded waits, and exiting on an etcd error.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use squall_host::output::StandardOutput;
use squall_resilient::Deadline;

use crate::error::IncrementError;
use crate::mutex;
use crate::store::{CounterStore, KEY};

/// Session lease TTL in seconds, as in etcd's `concurrency.NewSession`.
const SESSION_TTL_S: i64 = 60;

pub(crate) struct EarlyRelease {
    store: Arc<CounterStore>,
    /// The counter value shared by all requests without synchronization (`globalCounter` in the
    /// original service).
    shared: AtomicI64,
    /// Log for reads and writes, if `LOG_STEPS` is on.
    steps: Option<StandardOutput>,
}

impl EarlyRelease {
    pub(crate) fn new(store: Arc<CounterStore>, steps: Option<StandardOutput>) -> Self {
        Self { store, shared: AtomicI64::new(0), steps }
    }

    /// Logs an operation for `squall report --history` (docs/src/history.md).
    fn log_step(&self, op: &str, value: i64) {
        if let Some(out) = &self.steps {
            out.line(&format!(r#"{{"counter":1,"op":"{op}","value":{value}}}"#));
        }
    }

    /// Increments the counter. Returns `self.shared` after the write, which a concurrent request
    /// may have changed.
    pub(crate) async fn increment(&self, deadline: Deadline) -> Result<i64, IncrementError> {
        let etcd = &self.store.etcd;
        let session = etcd.grant(SESSION_TTL_S, deadline).await.map_err(not_applied)?;
        let locked = self.increment_with_lease(session.id(), deadline).await;
        // Closing the session deletes the lock key, if it still exists.
        let closing = Deadline::after(self.store.etcd_timeout);
        let _ = etcd.revoke(session.id(), closing).await;
        locked
    }

    async fn increment_with_lease(
        &self,
        lease: i64,
        deadline: Deadline,
    ) -> Result<i64, IncrementError> {
        let etcd = &self.store.etcd;
        let lock = mutex::key(lease);
        let mine = mutex::enqueue(&self.store, &lock, lease, deadline).await;
        let waited = mutex::wait(etcd, mine.map_err(not_applied)?, deadline).await;
        waited.map_err(not_applied)?;
        let unlocked = etcd.delete(&lock, None, deadline).await;
        unlocked.map_err(not_applied)?;
        // The lock is already released, so the rest is unprotected.
        let read = self.store.read(deadline).await.map_err(not_applied)?;
        let value = read.value.ok_or(IncrementError::Overflow)?;
        self.log_step("read", value);
        self.shared.store(value, Ordering::Relaxed);
        let next = self.shared.load(Ordering::Relaxed).checked_add(1);
        self.shared.store(next.ok_or(IncrementError::Overflow)?, Ordering::Relaxed);
        let next = self.shared.load(Ordering::Relaxed);
        etcd.put(KEY, &next.to_string(), None, deadline).await?;
        self.log_step("wrote", next);
        Ok(self.shared.load(Ordering::Relaxed))
    }
}

/// Maps an error before the put to `NotApplied`, whatever the state of the lock.
fn not_applied(error: squall_etcd_client::Error) -> IncrementError {
    IncrementError::NotApplied(error.to_string())
}
