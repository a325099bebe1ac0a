//! Modes `coalesced` and `lock`: queued increments are applied by one transaction at a time.
//!
//! In mode `coalesced`, a transaction covers all increments queued in this instance while the next
//! batch accumulates. Throughput therefore grows with load, and latency is about one commit. Each
//! caller gets a distinct value in arrival order, and since transactions do not overlap, values
//! follow real-time order. In mode `lock`, a transaction covers one increment and runs while this
//! instance owns the lock.

use std::sync::Arc;
use std::time::Duration;

use squall_host::Shutdown;
use squall_resilient::Deadline;
use tokio::time::sleep;

use crate::error::IncrementError;
use crate::lock::MutexHolder;
use crate::queue::IncrementQueue;
use crate::store::{CounterAddition, CounterStore, MarkerSlot, TransactionOutcome};

/// Delay before the next transaction after a failure, such as etcd being unavailable.
const RETRY_DELAY: Duration = Duration::from_millis(20);

pub(crate) struct IncrementWorker {
    pub(crate) store: Arc<CounterStore>,
    pub(crate) queue: IncrementQueue,
    /// Mutex state; `Some` only in mode `lock`.
    pub(crate) holder: Option<MutexHolder>,
}

impl IncrementWorker {
    /// Serves the queue until `stop` is requested, which happens after all requests have finished.
    pub(crate) async fn run(mut self, stop: Shutdown) {
        let store = self.store.clone();
        let slot = store.slot();
        loop {
            tokio::select! {
                biased;
                () = self.queue.wait_non_empty() => {}
                () = stop.requested() => break,
            }
            if self.round(&slot).await.is_err() {
                sleep(RETRY_DELAY).await;
            }
            if let Some(holder) = &mut self.holder
                && self.queue.is_empty()
            {
                holder.release(&store).await;
            }
        }
        if let Some(holder) = self.holder {
            holder.end(&store).await;
        }
    }

    /// Runs one transaction. Increments that were not applied are requeued if they have time left.
    async fn round(&mut self, slot: &MarkerSlot<'_>) -> Result<(), IncrementError> {
        let store = &self.store;
        let step = Deadline::after(store.etcd_timeout);
        let owned = match &mut self.holder {
            Some(holder) => Some(holder.acquire(store, step).await?),
            None => None,
        };
        let mut known = store.known(step).await?;
        if known.headroom() < 1 {
            known = store.read(step).await?;
        }
        let (Some(before), room @ 1..) = (known.value, known.headroom()) else {
            for pending in self.queue.take(usize::MAX) {
                pending.answer(Err(IncrementError::Overflow));
            }
            return Err(IncrementError::Overflow);
        };
        let most = match &owned {
            Some(_) => 1,
            None => room.try_into().unwrap_or(usize::MAX),
        };
        let taken = self.queue.take(most);
        let Some(deadline) = taken.iter().map(|pending| pending.deadline).max() else {
            return Ok(()); // all callers timed out
        };
        let (guard, also) = owned.map(|owned| (owned.guard(), owned.release())).unzip();
        let addition = CounterAddition {
            known,
            value: before + taken.len() as i64, // cannot overflow: limited by the headroom
            slot,
            guard,
            also,
        };
        let outcome = store.add(addition, deadline).await;
        if let (Ok(TransactionOutcome::Applied), Some(holder)) = (&outcome, &mut self.holder) {
            holder.released();
        }
        self.queue.settle(taken, before, outcome)
    }
}
