//! Transaction-level advisory locks, which services use so that only one instance runs migrations
//! (PostgreSQL manual, 13.3.5).
//!
//! Out of scope: session-level advisory locks, and deadlock detection; `lock_timeout` ends such a
//! wait.

use std::collections::BTreeMap;
use std::sync::Mutex;

use tokio::sync::Notify;

use crate::lock;

/// All advisory locks of a server.
#[derive(Default)]
pub struct AdvisoryLocks {
    /// The holder's pid, by database and lock key.
    held: Mutex<BTreeMap<(String, i64), i32>>,
    freed: Notify,
}

impl AdvisoryLocks {
    /// Tries to acquire a lock. Returns false if another session holds it.
    pub fn take(&self, database: &str, key: i64, pid: i32) -> bool {
        *lock(&self.held).entry((database.to_owned(), key)).or_insert(pid) == pid
    }

    pub async fn wait(&self, database: &str, key: i64, pid: i32) {
        loop {
            let freed = self.freed.notified();
            tokio::pin!(freed);
            freed.as_mut().enable();
            if self.take(database, key, pid) {
                return;
            }
            freed.await;
        }
    }

    /// Releases all locks of the session's transaction.
    pub fn end_transaction(&self, pid: i32) {
        lock(&self.held).retain(|_, holder| *holder != pid);
        self.freed.notify_waiters();
    }
}
