//! Integration tests for behaviour that Compose and Kubernetes share.
#![allow(clippy::unwrap_used)]

#[path = "common/programs.rs"]
mod common;
mod resolve;
mod selection;
mod system;
