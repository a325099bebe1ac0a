//! Fault tests for the notes service: a minimal test, and a bug that proptest finds.
#![allow(clippy::unwrap_used)]

mod faults;
mod first;
