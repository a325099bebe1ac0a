//! A common interface to the four increment modes.

use std::sync::Arc;

use squall_host::Mutex;
use squall_host::output::StandardOutput;
use squall_resilient::{Deadline, RandomGenerator};

use crate::cas;
use crate::config::{Config, IncrementMode};
use crate::early::EarlyRelease;
use crate::error::IncrementError;
use crate::lock::MutexHolder;
use crate::queue::IncrementQueue;
use crate::store::CounterStore;
use crate::worker::IncrementWorker;

/// How this instance increments the counter.
pub(crate) enum IncrementStrategy {
    /// Releases the lock before reading the counter, which loses increments; see [`crate::early`].
    Early(EarlyRelease),
    /// Runs one compare-and-set per request; see [`crate::cas`].
    Cas(Arc<CounterStore>, Box<Mutex<RandomGenerator>>),
    /// Queues increments for a background worker; see [`crate::worker`].
    Queued(IncrementQueue),
}

impl IncrementStrategy {
    /// Creates the configured strategy and, for queued modes, its worker.
    pub(crate) fn new(
        config: &Config,
        store: &Arc<CounterStore>,
        random: RandomGenerator,
        out: &StandardOutput,
    ) -> (Self, Option<IncrementWorker>) {
        let queue = IncrementQueue::default();
        match config.mode {
            IncrementMode::LockEarlyRelease => {
                let steps = config.log_steps.then(|| out.clone());
                (Self::Early(EarlyRelease::new(store.clone(), steps)), None)
            }
            IncrementMode::Cas => {
                let random = Box::new(Mutex::new(random));
                (Self::Cas(store.clone(), random), None)
            }
            IncrementMode::Coalesced | IncrementMode::Lock => {
                let worker = IncrementWorker {
                    store: store.clone(),
                    queue: queue.clone(),
                    holder: (config.mode == IncrementMode::Lock)
                        .then(|| MutexHolder::new(config.lock_ttl_s)),
                };
                (Self::Queued(queue), Some(worker))
            }
        }
    }

    /// Increments the counter and returns the new value.
    pub(crate) async fn increment(&self, deadline: Deadline) -> Result<i64, IncrementError> {
        match self {
            Self::Early(early) => early.increment(deadline).await,
            Self::Cas(store, random) => cas::increment(store, random, deadline).await,
            Self::Queued(queue) => queue.increment(deadline).await,
        }
    }
}
