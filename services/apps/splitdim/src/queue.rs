//! The queue of pending transfers, with cancellation.
//!
//! A transfer is waiting, taken or withdrawn, and every transition is atomic. A transfer withdrawn
//! while waiting is never applied. One withdrawn after being taken has an indeterminate outcome.
//!
//! Taken transfers lock their accounts until released. A transfer waits if one of its accounts is
//! locked or needed by an earlier waiting transfer. Transfers are therefore FIFO per account, and
//! none starves.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};

use rustc_hash::FxHashSet;
use squall_host::Mutex;
use squall_resilient::Deadline;
use tokio::sync::{Notify, oneshot};

use crate::error::TransferError;
use crate::transfer::Transfer;

const WAITING: u8 = 0;
const TAKEN: u8 = 1;
const WITHDRAWN: u8 = 2;

/// Pending transfers in arrival order.
pub(crate) struct TransferQueue {
    state: Mutex<State>,
    max: usize,
    filled: Notify,
    /// The number of store resets attempted.
    resets: AtomicU64,
}

#[derive(Default)]
struct State {
    pending: VecDeque<PendingTransfer>,
    /// Accounts locked by transfers that the worker is processing.
    held: FxHashSet<Arc<str>>,
    /// Accounts needed by blocked transfers. Later transfers on these accounts must also wait.
    claimed: FxHashSet<Arc<str>>,
    /// True if a transfer may have become runnable since the last `take`.
    is_fresh: bool,
}

/// A transfer in the queue or in a batch.
pub(crate) struct PendingTransfer {
    pub(crate) transfer: Transfer,
    state: Arc<AtomicU8>,
    reply: oneshot::Sender<Result<(), TransferError>>,
}

/// The accounts locked by one batch of transfers.
#[must_use]
pub(crate) struct HeldAccounts(Vec<Arc<str>>);

/// The requester's handle to a queued transfer. Dropping it withdraws the transfer.
struct TransferHandle {
    state: Arc<AtomicU8>,
    answer: oneshot::Receiver<Result<(), TransferError>>,
}

impl TransferQueue {
    /// Creates a queue with capacity for `max` transfers.
    pub(crate) fn new(max: usize) -> Self {
        Self { state: Mutex::default(), max, filled: Notify::new(), resets: AtomicU64::new(0) }
    }

    /// Queues a transfer and waits for its result until the deadline.
    pub(crate) async fn transfer(
        &self,
        transfer: Transfer,
        deadline: Deadline,
    ) -> Result<(), TransferError> {
        let mut waiting = self.push(transfer)?;
        let answer = match deadline.bound(&mut waiting.answer).await {
            Ok(Ok(answer)) => return answer,
            Ok(Err(_)) => Err("the service is shutting down"),
            Err(_) => match waiting.answer.try_recv() {
                Ok(answer) => return answer, // arrived just at the deadline
                Err(_) => Err("the request to the store timed out"),
            },
        };
        let was_taken = waiting.withdraw();
        answer.map_err(|why: &str| {
            if was_taken {
                TransferError::Unknown(format!("{why}; the transfer may have been applied"))
            } else {
                TransferError::NotApplied(format!("{why}; the transfer was not applied"))
            }
        })
    }

    fn push(&self, transfer: Transfer) -> Result<TransferHandle, TransferError> {
        let mut queue = self.lock();
        if queue.pending.len() >= self.max {
            queue.pending.retain(PendingTransfer::is_awaited);
        }
        if queue.pending.len() >= self.max {
            let why = "the transfer queue is full; the transfer was not applied";
            return Err(TransferError::NotApplied(why.to_owned()));
        }
        let must_wait = queue.must_wait(&transfer);
        if must_wait {
            queue.claim(&transfer)
        } else {
            queue.is_fresh = true
        }
        let state = Arc::new(AtomicU8::new(WAITING));
        let (reply, answer) = oneshot::channel();
        queue.pending.push_back(PendingTransfer { transfer, state: state.clone(), reply });
        drop(queue);
        if !must_wait {
            self.filled.notify_one();
        }
        Ok(TransferHandle { state, answer })
    }

    /// Waits until a transfer may be runnable. Only one task may call this.
    pub(crate) async fn wait_for_runnable(&self) {
        while !self.lock().may_have_runnable() {
            self.filled.notified().await;
        }
    }

    /// Dequeues up to `max` runnable transfers, stopping early once their account names total
    /// `bytes_max` bytes. Their accounts stay locked until [`TransferQueue::release`].
    pub(crate) fn take(
        &self,
        max: usize,
        bytes_max: usize,
    ) -> (Vec<PendingTransfer>, HeldAccounts) {
        self.lock().take(max, bytes_max)
    }

    /// Unlocks a batch's accounts and puts the transfers in `taken`, which were definitely not
    /// applied, back at the front of the queue.
    pub(crate) fn release(&self, held: HeldAccounts, taken: Vec<PendingTransfer>) {
        if held.0.is_empty() {
            return; // nothing was taken, so blocked transfers stay blocked
        }
        let mut queue = self.lock();
        for account in held.0 {
            queue.held.remove(&account);
        }
        for one in taken.into_iter().rev() {
            if one.transition(TAKEN, WAITING) {
                queue.pending.push_front(one);
            }
        }
        queue.is_fresh = true;
        drop(queue);
        self.filled.notify_one();
    }

    /// Records that the store may have been reset.
    pub(crate) fn note_reset(&self) {
        self.resets.fetch_add(1, Ordering::AcqRel);
    }

    pub(crate) fn resets(&self) -> u64 {
        self.resets.load(Ordering::Acquire)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    fn may_have_runnable(&mut self) -> bool {
        while self.pending.front().is_some_and(|one| !one.is_awaited()) {
            self.pending.pop_front();
        }
        self.is_fresh && !self.pending.is_empty()
    }

    fn must_wait(&self, transfer: &Transfer) -> bool {
        let mut holders = [&transfer.sender, &transfer.receiver].into_iter();
        holders.any(|holder| self.held.contains(holder) || self.claimed.contains(holder))
    }

    fn claim(&mut self, transfer: &Transfer) {
        self.claimed.insert(transfer.sender.clone());
        self.claimed.insert(transfer.receiver.clone());
    }

    fn take(&mut self, max: usize, bytes_max: usize) -> (Vec<PendingTransfer>, HeldAccounts) {
        self.claimed.clear();
        self.is_fresh = false;
        let mut taken = Vec::with_capacity(self.pending.len().min(max));
        let mut bytes = 0;
        for one in std::mem::take(&mut self.pending) {
            if taken.len() >= max || bytes >= bytes_max {
                self.is_fresh = true;
                self.pending.push_back(one);
            } else if self.must_wait(&one.transfer) {
                self.claim(&one.transfer);
                self.pending.push_back(one);
            } else if one.transition(WAITING, TAKEN) {
                bytes += one.transfer.sender.len() + one.transfer.receiver.len();
                taken.push(one);
            }
        }
        let accounts = taken.iter().flat_map(|one| {
            let Transfer { sender, receiver, .. } = &one.transfer;
            [sender.clone(), receiver.clone()]
        });
        let accounts: Vec<Arc<str>> = accounts.collect();
        self.held.extend(accounts.iter().cloned());
        (taken, HeldAccounts(accounts))
    }
}

impl PendingTransfer {
    /// Sends the result to the requester, if it is still waiting.
    pub(crate) fn complete(self, answer: Result<(), TransferError>) {
        let _ = self.reply.send(answer);
    }

    /// Returns true if the requester is still waiting for this transfer.
    pub(crate) fn is_awaited(&self) -> bool {
        self.state.load(Ordering::Acquire) != WITHDRAWN
    }

    fn transition(&self, from: u8, to: u8) -> bool {
        let changed = self.state.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire);
        changed.is_ok()
    }
}

impl TransferHandle {
    /// Withdraws the transfer. Returns true if the worker has already dequeued it, so it may still
    /// be applied.
    fn withdraw(&self) -> bool {
        self.state.swap(WITHDRAWN, Ordering::AcqRel) == TAKEN
    }
}

impl Drop for TransferHandle {
    fn drop(&mut self) {
        self.withdraw();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(queue: &TransferQueue, sender: &str, receiver: &str) -> TransferHandle {
        let transfer = Transfer { sender: sender.into(), receiver: receiver.into(), amount: 1 };
        queue.push(transfer).expect("the queue has capacity")
    }

    fn names(taken: &[PendingTransfer]) -> Vec<String> {
        let name =
            |one: &PendingTransfer| format!("{}{}", one.transfer.sender, one.transfer.receiver);
        taken.iter().map(name).collect()
    }

    #[test]
    fn transfers_wait_for_a_locked_account_in_fifo_order() {
        let queue = TransferQueue::new(9);
        let _waiting = ["ab", "ba"].map(|pair| push(&queue, &pair[..1], &pair[1..]));
        let (first, held) = queue.take(9, 9);
        assert_eq!(names(&first), ["ab", "ba"]);
        let _waiting = ["bc", "de", "cd"].map(|pair| push(&queue, &pair[..1], &pair[1..]));
        let (second, also_held) = queue.take(9, 9);
        assert_eq!(names(&second), ["de"]);
        assert!(!queue.lock().may_have_runnable());
        let _waiting = ["fg", "ce"].map(|pair| push(&queue, &pair[..1], &pair[1..]));
        let (third, _) = queue.take(9, 9);
        assert_eq!(names(&third), ["fg"]);
        queue.release(also_held, Vec::new());
        let (nothing, no_accounts) = queue.take(9, 9);
        assert!(nothing.is_empty());
        queue.release(no_accounts, nothing);
        assert!(!queue.lock().may_have_runnable());
        queue.release(held, first);
        assert_eq!(names(&queue.take(9, 9).0), ["ab", "ba", "bc", "cd", "ce"]);
    }

    #[test]
    fn transfers_over_batch_limit_stay_queued() {
        let queue = TransferQueue::new(9);
        let _waiting = ["ab", "cd", "ac"].map(|pair| push(&queue, &pair[..1], &pair[1..]));
        let (first, held) = queue.take(1, 9);
        assert_eq!(names(&first), ["ab"]);
        assert!(queue.lock().may_have_runnable());
        assert_eq!(names(&queue.take(9, 2).0), ["cd"]);
        queue.release(held, Vec::new());
        assert_eq!(names(&queue.take(9, 2).0), Vec::<String>::new());
    }
}
