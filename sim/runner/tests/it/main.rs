//! Integration tests of the runner.
#![allow(clippy::unwrap_used)]

mod fake;
mod runner;
mod workload;
