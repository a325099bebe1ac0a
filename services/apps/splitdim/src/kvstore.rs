//! Mode `kvstore`, the original's first design. Updates the sender's balance, then the receiver's.
//! Each update is retried immediately and forever on any error, even after the client disconnects.
//!
//! The mode is intentionally faulty: a crash leaves a partial transfer, a lost response updates a
//! balance twice, and each transfer busy-loops while the store is down.

use crate::accounts::OverflowPolicy;
use crate::error::TransferError;
use crate::log::BoundedLog;
use crate::set_balance::{BalanceChange, SetError, set_balance};
use crate::store::BalanceStore;
use crate::transfer::Transfer;

/// Retries a transfer until it succeeds. Fails only if the sender's balance overflows and wrapping
/// is disabled.
pub(crate) async fn transfer(
    store: &BalanceStore,
    log: &BoundedLog,
    overflow: OverflowPolicy,
    transfer: &Transfer,
) -> Result<(), TransferError> {
    let steps = [
        (&transfer.sender, BalanceChange::Up(transfer.amount)),
        (&transfer.receiver, BalanceChange::Down(transfer.amount)),
    ];
    for (holder, change) in steps {
        while let Err(error) = set_balance(store, overflow, holder, change).await {
            if let (SetError::Overflow(error), BalanceChange::Up(_)) = (&error, change) {
                return Err(error.clone());
            }
            log.line(&format!("transfer: could not set balance for user {holder:?}: {error}"));
            // Go preempts a busy loop like this one, but tokio needs an explicit yield.
            tokio::task::yield_now().await;
        }
    }
    Ok(())
}
