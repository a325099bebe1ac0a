//! End-to-end tests of the `squall` binary.
#![allow(clippy::unwrap_used)]

mod command;
mod common;
mod compare;
mod explore;
mod files;
mod guests;
mod history;
mod images;
mod output;
mod recording;
mod report;
mod shell;
mod stats;
mod sweep;
mod sweep_properties;
mod templates;
mod tutorial;
mod user_tests;
mod variants;
mod watch;
mod why;
mod workloads;
