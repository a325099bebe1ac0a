//! FIFO queue of increments waiting for a transaction. An increment that times out while queued is
//! definitely not applied.
//!
//! The queue needs no bound of its own because in-flight requests are limited.

use std::collections::VecDeque;
use std::sync::Arc;

use squall_host::Mutex;
use squall_resilient::{Deadline, DeadlinePassed};
use tokio::sync::{Notify, oneshot};

use crate::error::IncrementError;
use crate::store::TransactionOutcome;

/// `1 / MARGIN` of a caller's timeout is reserved for delivering the result.
const MARGIN: u32 = 20;

#[derive(Clone, Default)]
pub(crate) struct IncrementQueue(Arc<Shared>);

#[derive(Default)]
struct Shared {
    waiting: Mutex<Waiting>,
    arrived: Notify,
}

#[derive(Default)]
struct Waiting {
    next: u64,
    pending: VecDeque<Pending>,
}

/// A queued increment.
pub(crate) struct Pending {
    number: u64,
    /// The increment's deadline. It is slightly earlier than the caller's, so that the result
    /// arrives before the caller times out.
    pub(crate) deadline: Deadline,
    reply: oneshot::Sender<Result<i64, IncrementError>>,
}

impl IncrementQueue {
    /// Queues an increment and waits for the new value.
    pub(crate) async fn increment(&self, deadline: Deadline) -> Result<i64, IncrementError> {
        let (reply, answer) = oneshot::channel();
        let number = {
            let mut waiting = self.lock();
            waiting.next += 1;
            let number = waiting.next;
            let time = deadline.remaining();
            waiting.pending.push_back(Pending {
                number,
                deadline: deadline.at_most(time - time / MARGIN),
                reply,
            });
            number
        };
        self.0.arrived.notify_one();
        match deadline.bound(answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => Err(IncrementError::Unknown("this instance is stopping".to_owned())),
            Err(DeadlinePassed) if self.withdraw(number) => {
                let why = "the deadline expired while the increment was queued";
                Err(IncrementError::NotApplied(why.to_owned()))
            }
            Err(DeadlinePassed) => {
                Err(IncrementError::Unknown("the request to etcd timed out".to_owned()))
            }
        }
    }

    /// Waits until the queue is not empty. Cancel safe.
    pub(crate) async fn wait_non_empty(&self) {
        while self.is_empty() {
            self.0.arrived.notified().await;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().pending.is_empty()
    }

    /// Removes up to `max` increments from the front.
    pub(crate) fn take(&self, max: usize) -> Vec<Pending> {
        let mut waiting = self.lock();
        let n = max.min(waiting.pending.len());
        waiting.pending.drain(..n).collect()
    }

    /// Completes a batch: sends each caller its value or error, or requeues increments that can be
    /// retried.
    pub(crate) fn settle(
        &self,
        taken: Vec<Pending>,
        before: i64,
        outcome: Result<TransactionOutcome, IncrementError>,
    ) -> Result<(), IncrementError> {
        match outcome {
            Ok(TransactionOutcome::Applied) => {
                for (nth, pending) in (1..).zip(taken) {
                    pending.answer(Ok(before + nth));
                }
            }
            Ok(TransactionOutcome::Stale) => self.requeue(taken),
            Err(undone @ IncrementError::NotApplied(_)) => {
                self.requeue(taken);
                return Err(undone);
            }
            Err(undone) => {
                for pending in taken {
                    pending.answer(Err(undone.clone()));
                }
                return Err(undone);
            }
        }
        Ok(())
    }

    /// Puts increments that were definitely not applied back at the front of the queue.
    fn requeue(&self, taken: Vec<Pending>) {
        let mut waiting = self.lock();
        for pending in taken.into_iter().rev() {
            if pending.deadline.is_over() {
                let why = "the deadline expired before the increment could be retried";
                pending.answer(Err(IncrementError::NotApplied(why.to_owned())));
            } else if !pending.reply.is_closed() {
                waiting.pending.push_front(pending);
            }
            // A caller that timed out already got an indeterminate result; do not apply its
            // increment late.
        }
    }

    fn withdraw(&self, number: u64) -> bool {
        let mut waiting = self.lock();
        let at = waiting.pending.iter().position(|one| one.number == number);
        at.and_then(|at| waiting.pending.remove(at)).is_some()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Waiting> {
        self.0.waiting.lock()
    }
}

impl Pending {
    /// Sends the result to the caller, if it is still waiting.
    pub(crate) fn answer(self, answer: Result<i64, IncrementError>) {
        let _ = self.reply.send(answer);
    }
}
