//! The `bank/` invariants, one per file. They compare the transfers that clients sent with the
//! balances that they read. `ledger` infers which transfers were applied.

pub mod acknowledged_exactly_once;
pub mod balances_sum_to_zero;
pub mod clear_settles;
pub mod indeterminate_at_most_once;
pub mod no_failed_applied;

mod accounts;
mod applied_transfers;
#[cfg(test)]
mod boundary_tests;
#[cfg(test)]
mod fixtures;
mod ledger;

use squall_check::InvariantRegistry;

pub use accounts::Accounts;
pub use acknowledged_exactly_once::BankAcknowledgedExactlyOnce;
pub use balances_sum_to_zero::BankBalancesSumToZero;
pub use clear_settles::BankClearSettles;
pub use indeterminate_at_most_once::BankIndeterminateAtMostOnce;
pub use no_failed_applied::BankNoFailedApplied;

/// Adds the `bank/` invariants to `registry`.
pub fn register(registry: &mut InvariantRegistry) {
    registry.add::<BankBalancesSumToZero>();
    registry.add::<BankAcknowledgedExactlyOnce>();
    registry.add::<BankNoFailedApplied>();
    registry.add::<BankIndeterminateAtMostOnce>();
    registry.add::<BankClearSettles>();
}
