//! Lists and resets balances, for all store-backed modes.

use std::sync::Arc;
use std::time::Duration;

use squall_host::Mutex;
use squall_resilient::{Backoff, Deadline, RandomGenerator, retry};

use crate::accounts::{UserAccount, parse_balance};
use crate::client::CallError;
use crate::error::ReadError;
use crate::store::{BalanceStore, StoreError};

/// Retry policy for list and reset, which are both idempotent.
const BACKOFF: Backoff =
    Backoff { base: Duration::from_millis(50), cap: Duration::from_secs(1), jitter: 1.0, tries: 6 };

pub(crate) struct BalanceReads {
    store: Arc<BalanceStore>,
    random: Mutex<RandomGenerator>,
}

impl BalanceReads {
    pub(crate) fn new(store: Arc<BalanceStore>) -> Self {
        Self { store, random: Mutex::new(RandomGenerator::from_os()) }
    }

    /// Returns all accounts, sorted by holder.
    pub(crate) async fn accounts(&self, deadline: Deadline) -> Result<Vec<UserAccount>, ReadError> {
        let store = self.store.clone();
        let entries = self.with_retries(deadline, move || {
            let store = store.clone();
            async move { store.list().await }
        });
        let account = |entry: crate::store::StoreEntry<'static>| {
            let balance =
                parse_balance(&entry.key, &entry.value).map_err(ReadError::BadResponse)?;
            let holder = entry.key.as_ref().into();
            Ok(UserAccount { holder, balance })
        };
        let mut accounts =
            entries.await?.into_iter().map(account).collect::<Result<Vec<_>, _>>()?;
        accounts.sort_unstable_by(|a, b| a.holder.cmp(&b.holder));
        Ok(accounts)
    }

    pub(crate) async fn reset(&self, deadline: Deadline) -> Result<(), ReadError> {
        let store = self.store.clone();
        let reset = move || {
            let store = store.clone();
            async move { store.reset().await }
        };
        self.with_retries(deadline, reset).await
    }

    async fn with_retries<T>(
        &self,
        deadline: Deadline,
        ask: impl AsyncFnMut() -> Result<T, StoreError>,
    ) -> Result<T, ReadError> {
        let mut random = {
            let mut random = self.random.lock();
            RandomGenerator::from_seed(random.bits())
        };
        let asked = retry(&BACKOFF, deadline, &mut random, |_| true, ask);
        match deadline.bound(asked).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(failed)) => Err(to_read_error(&failed.last)),
            Err(late) => Err(ReadError::Timeout(format!("cannot read from the store: {late}"))),
        }
    }
}

fn to_read_error(error: &StoreError) -> ReadError {
    let text = error.to_string();
    match error {
        StoreError::Call(CallError::NotSent(_)) => ReadError::Unreachable(text),
        StoreError::Call(CallError::Unknown(_)) => ReadError::Timeout(text),
        StoreError::Status(_) | StoreError::BadResponse(_) => ReadError::BadResponse(text),
    }
}
