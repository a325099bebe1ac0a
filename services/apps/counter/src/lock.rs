//! Mode `lock`: etcd's mutex, held during the write.
//!
//! The mutex alone is not safe: a holder that is paused past its lease TTL continues as if it were
//! the owner (see `IsOwner` in etcd's "why etcd" documentation). So the write is a transaction
//! fenced by the creation revision of the owner's key. The key is deleted with the lease and never
//! reappears with the same revision, so etcd rejects writes from former owners. The same
//! transaction deletes the key, which releases the lock without an extra call.
//!
//! As in the other modes, the transaction also compares the value's revision. This keeps the count
//! correct when instances run in different modes, such as during a rolling update.

use squall_etcd_client::client::{Compare, CompareOp, TxnOp};
use squall_etcd_client::{Error, RenewedLease};
use squall_resilient::Deadline;

use crate::mutex;
use crate::store::CounterStore;

/// This instance's state for the etcd mutex. All requests share one session, whose lease is renewed
/// periodically.
pub(crate) struct MutexHolder {
    ttl_s: u16,
    session: Option<RenewedLease>,
    /// True if the session's lock key may exist in etcd.
    key_may_exist: bool,
}

/// An acquired mutex. Ownership may have been lost since, so writes must be fenced.
pub(crate) struct Owned {
    key: String,
    mine: i64,
}

impl MutexHolder {
    pub(crate) fn new(ttl_s: u16) -> Self {
        Self { ttl_s, session: None, key_may_exist: false }
    }

    /// Acquires the mutex. On timeout, the instance keeps its position in the wait queue.
    pub(crate) async fn acquire(
        &mut self,
        store: &CounterStore,
        deadline: Deadline,
    ) -> Result<Owned, Error> {
        let session = match self.session.take().filter(|session| !session.is_lost()) {
            Some(session) => session,
            None => RenewedLease::grant(&store.etcd, self.ttl_s.into(), deadline).await?,
        };
        let lease = self.session.insert(session).id();
        let key = mutex::key(lease);
        self.key_may_exist = true;
        let wanted = mutex::enqueue(store, &key, lease, deadline).await;
        if matches!(wanted, Err(Error::Refused(_))) {
            self.session = None; // the lease has expired
        }
        let mine = wanted?;
        if mutex::wait(&store.etcd, mine, deadline).await? {
            store.read(deadline).await?; // the previous owner changed the value
        }
        Ok(Owned { key, mine })
    }

    /// Records that the write transaction released the mutex.
    pub(crate) fn released(&mut self) {
        self.key_may_exist = false;
    }

    /// Releases the mutex, or leaves its wait queue, by revoking the session. If the revocation
    /// fails, the lease is no longer renewed and expires.
    pub(crate) async fn release(&mut self, store: &CounterStore) {
        if let Some(session) = self.session.take_if(|_| self.key_may_exist) {
            let _ = session.revoke(Deadline::after(store.etcd_timeout)).await;
        }
        self.key_may_exist = false;
    }

    pub(crate) async fn end(mut self, store: &CounterStore) {
        self.key_may_exist = true;
        self.release(store).await;
    }
}

impl Owned {
    /// Returns a comparison that succeeds only while this instance owns the mutex.
    pub(crate) fn guard(&self) -> Compare {
        Compare::create_revision(self.key.as_str(), CompareOp::Equal, self.mine)
    }

    pub(crate) fn release(&self) -> TxnOp {
        TxnOp::delete(self.key.as_str(), None)
    }
}
