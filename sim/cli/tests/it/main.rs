//! End-to-end tests of the `squall` binary.
#![allow(clippy::unwrap_used)]

#[macro_use]
extern crate squall_test_harness;

mod baseline;
mod bounds;
mod causality;
mod cluster;
mod command;
mod common;
mod compare;
mod compose;
mod confinement;
mod container;
mod coverage;
mod default_properties;
mod deployments;
mod discovery;
mod docs;
mod each_call;
mod each_syscall;
mod evidence;
mod experiments;
mod explore;
mod files;
mod findings;
mod frontends;
mod frozen_view;
mod generated_workloads;
mod guests;
mod history;
mod images;
mod inspect;
mod installed;
mod interrupts;
mod kubernetes_objects;
mod leaders;
mod manifests;
mod mistakes;
mod openapi;
mod options;
mod output;
mod own_checks;
mod pull;
mod replay;
mod report;
mod requested_steps;
mod requests;
mod saved_findings;
mod secrets;
mod setup;
mod shell;
mod shrink;
mod signatures;
mod start_time;
mod stats;
mod stored;
mod sweep;
mod sweep_properties;
mod templates;
mod unsupported;
mod user_tests;
mod variants;
mod why;
mod workloads;

test_main!();
