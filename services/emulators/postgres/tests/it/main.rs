//! Integration tests of the PostgreSQL emulator, from a client's point of view.
#![allow(clippy::unwrap_used)]

mod durability;
mod first_start;
mod hostile;
mod locking_clause;
mod locks;
mod queries;
mod replication;
mod schema;
mod sessions;
mod support;
mod transactions;
mod translation;
