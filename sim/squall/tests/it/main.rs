//! Scenarios as Rust tests, and what they print when they fail.
#![allow(clippy::unwrap_used)]

mod clients;
mod files;
mod library;
mod parallel;
mod replay;
mod report;
