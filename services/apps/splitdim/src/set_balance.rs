//! The original's `setBalance`: `get` a balance, then `put` the new one with the same version.
//!
//! It is not idempotent: retrying after a lost `put` response changes the balance twice.

use crate::accounts::{OverflowPolicy, parse_balance};
use crate::error::TransferError;
use crate::store::{BalanceStore, StoreEntry, StoreError};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BalanceChange {
    Up(i64),
    Down(i64),
}

/// The reason a balance update was not confirmed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetError {
    #[error("get: {0}")]
    Get(StoreError),
    #[error("put: {0}")]
    Put(StoreError),
    #[error("{0}")]
    Value(String),
    #[error("{0}")]
    Overflow(TransferError),
}

pub(crate) async fn set_balance(
    store: &BalanceStore,
    overflow: OverflowPolicy,
    holder: &str,
    change: BalanceChange,
) -> Result<(), SetError> {
    let now = store.get(holder).await.map_err(SetError::Get)?;
    let balance = parse_balance(holder, &now.value).map_err(SetError::Value)?;
    let balance = match change {
        BalanceChange::Up(amount) => overflow.add(holder, balance, amount),
        BalanceChange::Down(amount) => overflow.sub(holder, balance, amount),
    };
    let entry = StoreEntry {
        key: holder.into(),
        value: balance.map_err(SetError::Overflow)?.to_string().into(),
        version: now.version,
    };
    store.put(&entry).await.map_err(SetError::Put)
}
