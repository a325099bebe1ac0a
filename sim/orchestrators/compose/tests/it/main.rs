//! Integration tests for Compose orchestration on fake hosts.
#![allow(clippy::unwrap_used)]

mod common;
mod daemon;
mod docker_api;
mod errors;
mod features;
mod fixture;
mod layers;
mod namespaces;
mod specification;
mod topology;
