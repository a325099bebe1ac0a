//! Integration tests of the `squall-service` binary and the emulated commands.
#![allow(clippy::unwrap_used)]

mod agents;
mod command;
mod drill;
mod driver;
#[path = "../../../emulators/patroni/tests/it/support/etcd.rs"]
mod etcd;
mod exec;
mod postgres;
mod protocol_clients;
mod restore;
mod serve;
mod shell;
