//! Integration tests of the runner and the load client.
#![allow(clippy::unwrap_used)]

mod client;
mod fake;
mod runner;
mod workload;
