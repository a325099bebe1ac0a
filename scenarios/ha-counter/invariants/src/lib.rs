//! The `etcd/` invariant.

pub mod one_leader_per_term;

use squall_check::InvariantRegistry;

pub use one_leader_per_term::EtcdOneLeaderPerTerm;

/// Adds the `etcd/` invariant to `registry`.
pub fn register(registry: &mut InvariantRegistry) {
    registry.add::<EtcdOneLeaderPerTerm>();
}
