//! Integration tests of the etcd emulator: the store against a model, consensus, and the wire
//! protocol.
#![allow(clippy::unwrap_used)]

mod consensus;
mod json;
mod keys;
mod lessor;
mod store;
mod streams;
mod support;
mod wire;
