//! Runs a scenario against its Compose files on Docker.
//!
//! The runner, clients, expectations and record are the same as in the simulation. This crate
//! implements [`Platform`](squall_runner::platform::Platform) and
//! [`SystemUnderTest`](squall_runner::platform::SystemUnderTest) for Docker.
//!
//! | module | contents |
//! |---|---|
//! | [`run()`] | one run, including setup and teardown |
//! | `preflight` | rejects unsupported steps before anything starts |
//! | `stack` | adapts the Compose files: isolates the run from the user's volumes, networks, files and images |
//! | `disks` | volumes that can be filled |
//! | `containers` | container state from the daemon |
//! | `platform` | host, link and control plane operations through the daemon |
//! | `reconcile` | applies a container's desired faults, also after a restart |
//! | `client_addresses` | a source address for each client |
//! | `exec` | commands in containers |
//! | `sdk` | the mounts and messages of the Antithesis SDK protocol |
//! | `logs` | container logs |
//! | [`clean`](mod@clean) | finds and removes labelled resources |
//! | `heartbeat` | protects an active run's resources from cleanup |
//!
//! Out of scope: image management. The caller builds images, Docker pulls the others, and none are
//! removed.
// This crate runs outside the simulation and uses real sockets, processes and clocks.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod clean;
mod client_addresses;
mod containers;
mod disks;
mod exec;
mod heartbeat;
mod logs;
mod platform;
mod preflight;
mod reconcile;
pub mod run;
mod sdk;
mod stack;

pub use clean::clean;
pub use run::{Error, check, run};
