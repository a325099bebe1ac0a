//! An emulated Docker Compose control plane that runs on any [`squall_container::HostManager`].
//!
//! Files are parsed into a typed project, validated into a plan, and run as containers:
//!
//! | module | purpose |
//! |---|---|
//! | [`read`] | parses `docker-compose.yml`; every key is supported, reported as ignored, or rejected |
//! | [`plan`] | programs, files, addresses, names, start order and static validation |
//! | [`daemon`] | startup, healthchecks, restarts, scenario commands and the Docker API |
//!
//! Start reading at [`read`], [`plan::plan`] and [`daemon::Compose`]. Out of scope: images,
//! Dockerfiles and DNS, which are in `squall-container`.
//!
//! # Simplified
//!
//! - A container's process starts after 0.45 to 0.87 s, regardless of concurrent starts.
//! - The Docker daemon never fails. Its API is read-only and has no logs, statistics, images or volumes.
//! - A container has one IPv4 address, on all its networks.
//! - Without `hostname:`, an emulator or a Rust service has its container's name as its host name, and
//!   keeps it on `recreate`. Only a real program gets the container's id.
//! - When the owner of a shared network namespace stops, the other processes in it are killed.
//!   Docker keeps them running without a network.

pub mod daemon;
pub mod plan;
mod project;

pub use project::*;
