//! Tests of the checkers: injected anomalies, limits, and comparisons with brute-force oracles.
#![allow(clippy::unwrap_used)]

mod bank;
mod counter;
mod ending;
mod finishes;
mod fixtures;
mod linearizable;
mod lock;
mod porcupine;
mod queue;
mod select;
mod set;
