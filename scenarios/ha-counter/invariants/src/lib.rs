//! The `counter/` and `etcd/` invariants, one per file.

pub mod counter;
pub mod etcd;

use squall_check::InvariantRegistry;

pub use counter::counting::{Counting, Start};
pub use counter::increments_add_up::CounterIncrementsAddUp;
pub use counter::linearizable::CounterLinearizable;
pub use etcd::consistent_reads::EtcdConsistentReads;
pub use etcd::durable::EtcdDurable;
pub use etcd::no_early_expiry::EtcdNoEarlyExpiry;
pub use etcd::one_leader_per_term::EtcdOneLeaderPerTerm;
pub use etcd::watch_complete::EtcdWatchComplete;

/// Adds the `counter/` and `etcd/` invariants to `registry`.
pub fn register(registry: &mut InvariantRegistry) {
    registry.add::<CounterLinearizable>();
    registry.add::<CounterIncrementsAddUp>();
    registry.add::<EtcdOneLeaderPerTerm>();
    registry.add::<EtcdDurable>();
    registry.add::<EtcdWatchComplete>();
    registry.add::<EtcdNoEarlyExpiry>();
    registry.add::<EtcdConsistentReads>();
}
