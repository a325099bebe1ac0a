//! Integration tests for guests. Most cases run twice, and the two runs must be identical.
#![allow(clippy::unwrap_used)]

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
