//! Mode `cas`: each request runs its own compare-and-set and backs off on conflict.

use std::time::Duration;

use squall_host::Mutex;
use squall_resilient::{Backoff, Deadline, RandomGenerator};
use tokio::time::sleep;

use crate::error::IncrementError;
use crate::store::{CounterAddition, CounterStore, TransactionOutcome};

/// Backoff between compare-and-set attempts, from about one etcd commit latency to a few dozen.
const BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(1),
    cap: Duration::from_millis(100),
    jitter: 1.0,
    tries: u32::MAX,
};

/// Increments the counter and returns the new value.
pub(crate) async fn increment(
    store: &CounterStore,
    random: &Mutex<RandomGenerator>,
    deadline: Deadline,
) -> Result<i64, IncrementError> {
    let slot = store.slot();
    let mut known = store.known(deadline).await.map_err(not_applied)?;
    for tried in 1.. {
        if known.headroom() < 1 {
            known = store.read(deadline).await.map_err(not_applied)?;
        }
        let value = known.value.and_then(|value| value.checked_add(1));
        let value = value.ok_or(IncrementError::Overflow)?;
        let addition = CounterAddition { known, value, slot: &slot, guard: None, also: None };
        if store.add(addition, deadline).await? == TransactionOutcome::Applied {
            return Ok(value);
        }
        let delay = {
            let mut random = random.lock();
            BACKOFF.delay(tried, &mut random).unwrap_or(BACKOFF.cap)
        };
        if delay >= deadline.remaining() {
            break;
        }
        sleep(delay).await;
        known = store.known(deadline).await.map_err(not_applied)?;
    }
    let why = "compare-and-swap kept conflicting with other increments until the deadline";
    Err(IncrementError::NotApplied(why.to_owned()))
}

/// Maps a failed read to `NotApplied`, since a read changes nothing.
fn not_applied(error: squall_etcd_client::Error) -> IncrementError {
    IncrementError::NotApplied(error.to_string())
}
