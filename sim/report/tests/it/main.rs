//! Tests of reports, built from hand-written records.
#![allow(clippy::unwrap_used)]

mod activity;
mod common;
mod draw;
mod explanation;
mod files;
mod history;
mod intervals;
mod request_trace;
mod text;
mod workload;
