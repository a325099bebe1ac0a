//! Integration tests for guests. Most cases run twice, and the two runs must be identical.
#![allow(clippy::unwrap_used)]

#[macro_use]
extern crate squall_test_harness;

mod attacks;
mod clusters;
mod computation;
mod determinism;
mod faults;
mod files;
mod frameworks;
mod harness;
mod introspection;
mod layers;
mod limits;
mod linux;
mod machine;
mod power_loss;
mod programs;
mod races;
mod timing;

test_main!();
