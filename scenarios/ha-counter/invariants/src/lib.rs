//! The `counter/` and `etcd/` invariants, one per file.

pub mod counter;
pub mod one_leader_per_term;

use squall_check::InvariantRegistry;

pub use counter::counting::{Counting, Start};
pub use counter::increments_add_up::CounterIncrementsAddUp;
pub use counter::linearizable::CounterLinearizable;
pub use one_leader_per_term::EtcdOneLeaderPerTerm;

/// Adds the `counter/` and `etcd/` invariants to `registry`.
pub fn register(registry: &mut InvariantRegistry) {
    registry.add::<CounterLinearizable>();
    registry.add::<CounterIncrementsAddUp>();
    registry.add::<EtcdOneLeaderPerTerm>();
}
