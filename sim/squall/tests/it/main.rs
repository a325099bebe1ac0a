//! Integration tests of the Rust test API and its failure output.
#![allow(clippy::unwrap_used)]

mod calls;
mod clients;
mod files;
mod generated;
mod images;
mod library;
mod parallel;
mod real;
mod replay;
mod report;
#[cfg(feature = "proptest")]
mod saved_cases;
