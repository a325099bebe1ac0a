//! Group commit: the in-memory state, the open batch and its waiters.
//!
//! A change is applied in memory first, so that the next change observes it, and its operation is
//! added to the open batch. Each response waits until the batch it depends on is durable. A single
//! writer takes one batch at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use squall_host::Mutex;
use tokio::sync::Notify;

use crate::snapshot::to_json;
use crate::store::{StoreDecision, StoreImage, StoreOperation, VersionedStore};

/// The store, shared between request handlers and the log writer.
#[derive(Debug)]
pub(crate) struct SharedStore {
    state: Mutex<State>,
    work: Notify,
    batch_bytes_max: usize,
}

#[derive(Debug)]
struct State {
    store: VersionedStore,
    /// JSON operations collected for the next log batch.
    operations: Vec<u8>,
    seq: u64,
    /// Sequence number of the last durable batch.
    durable: u64,
    collected: Arc<Synced>,
    /// Sync notification for the previous batch, while it is being written.
    written: Arc<Synced>,
    is_closed: bool,
}

#[derive(Debug, Default)]
struct Synced {
    is_done: AtomicBool,
    done: Notify,
}

#[derive(Debug)]
#[must_use]
pub(crate) struct SyncWait(Option<Arc<Synced>>);

impl SyncWait {
    /// Waits until the batch is durable. If the log write fails, this never returns and the process
    /// exits.
    pub(crate) async fn durable(self) {
        if let Some(synced) = self.0 {
            let mut done = std::pin::pin!(synced.done.notified());
            done.as_mut().enable();
            if !synced.is_done.load(Ordering::Acquire) {
                done.await;
            }
        }
    }
}

/// Error: the next log batch is full, so the change was not applied.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BatchFull;

#[derive(Debug)]
pub(crate) struct TakenBatch {
    pub(crate) seq: u64,
    /// Comma-separated JSON operations.
    pub(crate) operations: Vec<u8>,
    /// The state after this batch, if requested.
    pub(crate) image: Option<StoreImage>,
    synced: Arc<Synced>,
}

#[derive(Debug)]
pub(crate) enum NextWrite {
    Batch(TakenBatch),
    Nothing,
    Closed,
}

impl SharedStore {
    /// Creates the shared store from a state that is durable up to `seq`.
    pub(crate) fn new(store: VersionedStore, seq: u64, batch_bytes_max: usize) -> Self {
        Self {
            state: Mutex::new(State {
                store,
                operations: Vec::new(),
                seq: seq + 1,
                durable: seq,
                collected: Arc::default(),
                written: Arc::default(),
                is_closed: false,
            }),
            work: Notify::new(),
            batch_bytes_max,
        }
    }

    /// Reads from the store. The closure returns its result and the batch that the result depends
    /// on.
    pub(crate) fn read<R>(&self, look: impl FnOnce(&VersionedStore) -> (R, u64)) -> (R, SyncWait) {
        let state = self.state.lock();
        let (answer, batch) = look(&state.store);
        (answer, state.wait(batch))
    }

    /// Atomically calls `decide` and applies the change that it returns, if any. Returns the
    /// response from `decide` (`None` for a change) and a waiter for the log sync.
    pub(crate) fn change<R>(
        &self,
        decide: impl FnOnce(&VersionedStore) -> StoreDecision<R>,
    ) -> Result<(Option<R>, SyncWait), BatchFull> {
        let mut state = self.state.lock();
        let operation = match decide(&state.store) {
            StoreDecision::Respond(answer, batch) => return Ok((Some(answer), state.wait(batch))),
            StoreDecision::Change(operation) => operation,
        };
        if state.operations.len() >= self.batch_bytes_max {
            return Err(BatchFull);
        }
        let is_first = state.operations.is_empty();
        state.add(operation);
        let wait = SyncWait(Some(state.collected.clone()));
        drop(state);
        if is_first {
            self.work.notify_one();
        }
        Ok((None, wait))
    }

    /// Takes the next batch to write, including the resulting state if `with_image` is set.
    pub(crate) fn take(&self, with_image: bool) -> NextWrite {
        let mut state = self.state.lock();
        if state.operations.is_empty() {
            return if state.is_closed { NextWrite::Closed } else { NextWrite::Nothing };
        }
        let operations = std::mem::take(&mut state.operations);
        let synced = std::mem::take(&mut state.collected);
        state.written = synced.clone();
        let seq = state.seq;
        state.seq += 1;
        let image = with_image.then(|| state.store.image());
        NextWrite::Batch(TakenBatch { seq, operations, image, synced })
    }

    /// Waits until a batch may be available.
    pub(crate) async fn work(&self) {
        self.work.notified().await;
    }

    pub(crate) fn synced(&self, batch: &TakenBatch) {
        self.state.lock().durable = batch.seq;
        batch.synced.is_done.store(true, Ordering::Release);
        batch.synced.done.notify_waiters();
    }

    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.work.notify_one();
    }

    /// Returns the sequence number of the last durable batch.
    pub(crate) fn durable(&self) -> u64 {
        self.state.lock().durable
    }
}

impl State {
    fn add(&mut self, operation: StoreOperation) {
        if !self.operations.is_empty() {
            self.operations.push(b',');
        }
        to_json(&mut self.operations, &operation);
        let applied = self.store.apply(operation, self.seq);
        applied.expect("the operation was validated against this state");
    }

    /// Returns a waiter that completes once log batch `batch` is durable.
    fn wait(&self, batch: u64) -> SyncWait {
        let synced = match batch {
            _ if batch <= self.durable => None,
            _ if batch == self.seq => Some(&self.collected),
            _ => Some(&self.written),
        };
        SyncWait(synced.cloned())
    }
}
