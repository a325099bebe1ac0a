//! End-to-end tests of the `squall` binary.
#![allow(clippy::unwrap_used)]

mod bounds;
mod command;
mod common;
mod compare;
mod confinement;
mod explore;
mod files;
mod guests;
mod history;
mod images;
mod installed;
mod interrupts;
mod output;
mod recording;
mod replay;
mod report;
mod secrets;
mod shell;
mod stats;
mod sweep;
mod sweep_properties;
mod templates;
mod tutorial;
mod unsupported;
mod user_tests;
mod variants;
mod watch;
mod why;
mod workloads;
