//! Sends load to a system under test, and records each request and operation.
//!
//! | module | contents |
//! |---|---|
//! | [`client`] | the HTTP load client |
//! | [`generated`] | operations that are generated from the seed, and sent to the user's client program |
//! | [`command`] | the result of a command in a container |
//! | [`recorder`] | the outcome of each request and operation |
//! | [`examples`] | example response bodies |
//! | [`tally`] | HTTP response counts of workloads that are written in Rust |
//!
//! Out of scope: when a workload starts and stops, and faults. `squall-runner` controls both.

pub mod client;
pub mod command;
pub mod examples;
pub mod generated;
pub mod recorder;
pub mod tally;
