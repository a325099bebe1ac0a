//! Shared linearizable reads, and the etcd member count.
//!
//! Only a few reads run concurrently. Requests that arrive meanwhile share the next read. It starts
//! after all of them arrived, so each gets a value that was current after its request. Every
//! linearizable read costs etcd a round trip among its members, so sharing bounds the cost under
//! load.

use std::sync::Arc;
use std::time::Duration;

use squall_etcd_client::Error;
use squall_host::Mutex;
use squall_resilient::{Deadline, DeadlinePassed};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::store::{CounterStore, KnownCounter};

/// How long the member count is cached. Only an operator changes membership.
const MEMBERS_FRESH: Duration = Duration::from_secs(1);

/// How long a successful read counts as proof of a quorum. Much shorter than a health probe
/// interval.
const QUORUM_FRESH: Duration = Duration::from_millis(100);

/// Maximum concurrent etcd reads. A request cannot use a read that is already running, so with a
/// limit of 1 it would wait for that read and then for its own.
const READS_MAX: usize = 4;

/// Delivers the result of a read; `None` if it failed.
type ReadSender = oneshot::Sender<Option<KnownCounter>>;

pub(crate) struct CounterReads {
    store: Arc<CounterStore>,
    waiting: Mutex<Waiting>,
    members: Mutex<Option<(Instant, usize)>>,
}

#[derive(Default)]
struct Waiting {
    reading: usize,
    /// Start time of the last successful read.
    last_success: Option<Instant>,
    readers: Vec<ReadSender>,
}

impl CounterReads {
    pub(crate) fn new(store: Arc<CounterStore>) -> Arc<Self> {
        Arc::new(Self { store, waiting: Mutex::default(), members: Mutex::default() })
    }

    /// Returns the counter from a linearizable read that starts after this call, or `None` without
    /// a quorum.
    pub(crate) async fn read(self: &Arc<Self>, deadline: Deadline) -> Option<KnownCounter> {
        let (reported, answer) = oneshot::channel();
        let begins = {
            let mut waiting = self.waiting.lock();
            waiting.readers.push(reported);
            let begins = waiting.reading < READS_MAX;
            waiting.reading += usize::from(begins);
            begins
        };
        if begins {
            // Spawn a task so that the read continues for other readers if this one is cancelled.
            tokio::spawn(self.clone().serve());
        }
        match deadline.bound(answer).await {
            Ok(answer) => answer.ok().flatten(),
            Err(DeadlinePassed) => None,
        }
    }

    /// Returns true if a recent or new linearizable read succeeded.
    pub(crate) async fn has_quorum(self: &Arc<Self>, deadline: Deadline) -> bool {
        let last = self.waiting.lock().last_success;
        last.is_some_and(|last| last.elapsed() < QUORUM_FRESH)
            || self.read(deadline).await.is_some()
    }

    /// Returns the etcd member count, which may be cached.
    pub(crate) async fn members(&self, deadline: Deadline) -> Result<usize, Error> {
        let last = *self.members.lock();
        if let Some((when, count)) = last
            && when.elapsed() < MEMBERS_FRESH
        {
            return Ok(count);
        }
        let count = self.store.etcd.members(deadline).await?.members().len();
        *self.members.lock() = Some((Instant::now(), count));
        Ok(count)
    }

    /// Serves batches of waiting readers until none is left.
    async fn serve(self: Arc<Self>) {
        loop {
            let readers = {
                let mut waiting = self.waiting.lock();
                waiting.reading -= usize::from(waiting.readers.is_empty());
                std::mem::take(&mut waiting.readers)
            };
            if readers.is_empty() {
                return;
            }
            let began = Instant::now();
            let deadline = Deadline::after(self.store.etcd_timeout);
            let known = self.store.read(deadline).await.ok();
            self.waiting.lock().last_success = known.map(|_| began);
            for reader in readers {
                let _ = reader.send(known); // the reader may have been cancelled
            }
        }
    }
}
