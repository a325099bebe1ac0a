//! The `etcd/` invariants. Most of them check the log of `services/apps/etcd-workload`.

pub mod consistent_reads;
pub mod durable;
pub mod no_early_expiry;
pub mod one_leader_per_term;
pub mod watch_complete;

#[cfg(test)]
mod boundary_tests;
#[cfg(test)]
mod fixtures;
mod history;
#[cfg(test)]
mod model_tests;
mod workload;
