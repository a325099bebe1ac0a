//! Integration tests of the Patroni emulator.
#![allow(clippy::unwrap_used)]

mod config;
mod dcs;
#[path = "support/etcd.rs"]
mod etcd;
