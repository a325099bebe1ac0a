//! Tests the store against a naive reference model and, if available, against real etcd.
//!
//! Out of scope: the wire protocol, the Raft log.
#![allow(missing_docs)]

mod against_etcd;
mod behaviour;
mod checks;
mod events;
mod generate;
mod model;
mod snapshots;
