//! The `postgres/` invariants, one per file. They check a replicated PostgreSQL cluster, mostly from
//! the log of `services/apps/postgres-workload`, which `workload` parses.

pub mod alerts;
pub mod available;
pub mod bounded_loss;
pub mod durable;
pub mod no_failback;
pub mod one_primary;

#[cfg(test)]
mod boundary_tests;
#[cfg(test)]
mod fixtures;
mod workload;

use squall_check::InvariantRegistry;

pub use alerts::PostgresAlerts;
pub use available::PostgresAvailable;
pub use bounded_loss::PostgresBoundedLoss;
pub use durable::PostgresDurable;
pub use no_failback::PostgresNoFailback;
pub use one_primary::PostgresOnePrimary;

/// Adds the `postgres/` invariants to `registry`.
pub fn register(registry: &mut InvariantRegistry) {
    registry.add::<PostgresOnePrimary>();
    registry.add::<PostgresDurable>();
    registry.add::<PostgresBoundedLoss>();
    registry.add::<PostgresAvailable>();
    registry.add::<PostgresNoFailback>();
    registry.add::<PostgresAlerts>();
}
