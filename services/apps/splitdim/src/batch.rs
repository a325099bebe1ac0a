//! Combines transfers into one transaction with one new balance per affected account.
//!
//! This module does no I/O; `transactional` sends the transaction and handles the response.

use std::borrow::Cow;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::accounts::{OverflowPolicy, parse_balance};
use crate::error::TransferError;
use crate::queue::PendingTransfer;
use crate::store::StoreEntry;
use crate::transfer::Transfer;

/// Maximum number of cached accounts. A full cache is cleared, which costs one version conflict per
/// account.
const CACHE_MAX: usize = 100_000;

/// Cached balances and versions. Stale entries are safe, because the store checks versions.
#[derive(Default)]
pub(crate) struct BalanceCache(FxHashMap<Arc<str>, CachedAccount>);

/// The cached state of one account.
#[derive(Clone, Debug)]
pub(crate) struct CachedAccount {
    /// The balance, or the error from parsing the stored value.
    balance: Result<i64, String>,
    version: i64,
}

/// Transfers whose balances go into one transaction.
pub(crate) struct TransferBatch {
    pub(crate) transfers: Vec<PendingTransfer>,
    /// The holder, new balance and old version of each affected account, in order of first use.
    accounts: Vec<(Arc<str>, i64, i64)>,
}

impl BalanceCache {
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Updates the cache with entries returned by the store.
    pub(crate) fn update(&mut self, entries: &[StoreEntry<'_>]) {
        if entries.iter().any(|entry| entry.version == 0) {
            // A cached account no longer exists, so the store was reset.
            self.clear();
        }
        for entry in entries {
            let known = CachedAccount {
                balance: parse_balance(&entry.key, &entry.value),
                version: entry.version,
            };
            self.insert(entry.key.as_ref().into(), known);
        }
    }

    /// Updates the cache after `batch` was applied. Each version is incremented, so a new key gets
    /// 1.
    pub(crate) fn record_applied(&mut self, batch: &TransferBatch) {
        for (holder, balance, version) in &batch.accounts {
            let known = CachedAccount { balance: Ok(*balance), version: version + 1 };
            self.insert(holder.clone(), known);
        }
    }

    fn insert(&mut self, holder: Arc<str>, known: CachedAccount) {
        if self.0.len() >= CACHE_MAX {
            self.clear();
        }
        self.0.insert(holder, known);
    }

    fn lookup(&self, holder: &str) -> CachedAccount {
        let absent = CachedAccount { balance: Ok(0), version: 0 };
        self.0.get(holder).cloned().unwrap_or(absent)
    }
}

impl TransferBatch {
    /// Combines transfers in order. An invalid transfer is failed individually and left out of the
    /// batch.
    pub(crate) fn fold(
        transfers: Vec<PendingTransfer>,
        cache: &BalanceCache,
        overflow: OverflowPolicy,
    ) -> Self {
        let mut batch = Self {
            transfers: Vec::with_capacity(transfers.len()),
            accounts: Vec::with_capacity(transfers.len() * 2),
        };
        let mut places = FxHashMap::default();
        for pending in transfers {
            match batch.add(&pending.transfer, &mut places, cache, overflow) {
                Ok(()) => batch.transfers.push(pending),
                Err(error) => pending.complete(Err(error)),
            }
        }
        batch
    }

    fn add(
        &mut self,
        transfer: &Transfer,
        places: &mut FxHashMap<Arc<str>, usize>,
        cache: &BalanceCache,
        overflow: OverflowPolicy,
    ) -> Result<(), TransferError> {
        let holders = [&transfer.sender, &transfer.receiver];
        let mut known = holders.map(|holder| match places.get(holder) {
            Some(place) => CachedAccount {
                balance: Ok(self.accounts[*place].1),
                version: self.accounts[*place].2,
            },
            None => cache.lookup(holder),
        });
        let [sender, receiver] = known.each_mut().map(|known| &mut known.balance);
        let not_applied = |why: &mut String| TransferError::NotApplied(std::mem::take(why));
        let sender = sender.as_mut().map_err(not_applied)?;
        let receiver = receiver.as_mut().map_err(not_applied)?;
        let (up, down) = overflow.apply(transfer, *sender, *receiver)?;
        for ((holder, known), balance) in holders.into_iter().zip(known).zip([up, down]) {
            let place = *places.entry(holder.clone()).or_insert_with(|| {
                self.accounts.push((holder.clone(), 0, known.version));
                self.accounts.len() - 1
            });
            self.accounts[place].1 = balance;
        }
        Ok(())
    }

    pub(crate) fn entries(&self) -> Vec<StoreEntry<'_>> {
        let accounts = self.accounts.iter();
        accounts
            .map(|(holder, balance, version)| StoreEntry {
                key: Cow::Borrowed(&**holder),
                value: balance.to_string().into(),
                version: *version,
            })
            .collect()
    }
}
