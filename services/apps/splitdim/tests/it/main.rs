//! Black-box tests of SplitDim's API, storage modes and balance correctness.
#![allow(clippy::unwrap_used)]

mod api;
mod common;
mod exact;
mod modes;
