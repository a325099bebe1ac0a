//! An emulated Docker Compose control plane that runs on any [`squall_container::Machine`].
//!
//! Files are parsed into a typed project, validated into a plan, and run as containers:
//!
//! | module | purpose |
//! |---|---|
//! | [`read`] | parses `docker-compose.yml`; every key is supported, reported as ignored, or rejected |
//! | [`plan`] | programs, files, addresses, names, start order and static validation |
//! | [`daemon`] | startup, healthchecks, restarts and scenario commands |
//!
//! Start reading at [`read`], [`plan::plan`] and [`daemon::Compose`]. Out of scope: images,
//! Dockerfiles and DNS, which are in `squall-container`.
//!
//! # Simplified
//!
//! - A container starts in 0.5 to 0.9 s, regardless of concurrent starts.
//! - The Docker daemon never fails.

pub mod daemon;
pub mod plan;
mod project;

pub use project::*;
