//! Integration tests that run scenario plans on the simulated platform.
#![allow(clippy::unwrap_used)]

#[macro_use]
extern crate squall_test_harness;

mod calls;
mod common;
mod ending;
mod failpoints;
mod flows;
mod kubernetes;
mod learned;
mod networks;
mod openapi;
mod scope;
mod shared;
mod simulated;
mod step_sequences;
mod timing;
mod verdicts;
mod why;

test_main!();
