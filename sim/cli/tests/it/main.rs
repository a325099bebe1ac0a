//! End-to-end tests of the `squall` binary.
#![allow(clippy::unwrap_used)]

mod bounds;
mod command;
mod common;
mod compare;
mod compose;
mod confinement;
mod discovery;
mod docs;
mod explore;
mod files;
mod guests;
mod history;
mod images;
mod installed;
mod interrupts;
mod kubernetes_objects;
mod manifests;
mod mistakes;
mod openapi;
mod output;
mod pull;
mod replay;
mod report;
mod secrets;
mod shell;
mod shrink;
mod stats;
mod sweep;
mod sweep_properties;
mod templates;
mod unsupported;
mod user_tests;
mod variants;
mod why;
mod workloads;
