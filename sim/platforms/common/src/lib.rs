//! Code shared by the real platforms: Docker and Kubernetes.
//!
//! | module | contents |
//! |---|---|
//! | [`run`] | runs a scenario plan in real time; start at [`run_plan`] |
//! | [`clients`] | the scenario's clients as tasks in this process, with the system's names resolvable |
//! | [`commands`] | output and cancellation of commands in containers |
//! | [`path`] | link faults for client connections whose packets cannot be manipulated |
//! | [`owner`] | the unique name of a run, and its liveness |
//! | `logs` | parsing of container log lines |
//! | [`network`] | applies all network faults of a container or pod |
//! | [`interceptors`] | HTTP and DNS proxies in a container's network namespace |
//! | [`namespace`] | runs commands in a local or remote network namespace |
//! | [`packets`] | nftables rules |
//! | `shape` | delay, rate limits and reordering with `tc` |
//! | [`stress`] | busy loops in a container |
//! | [`needs`] | the tools and kernel features that faults require |
//! | `busy` | discounts failures on an overloaded machine |
//!
//! Out of scope: anything that only one platform needs.
// This crate runs outside the simulation and uses real sockets, processes and clocks.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod busy;
pub mod clients;
pub mod commands;
pub mod interceptors;
mod logs;
pub mod namespace;
pub mod needs;
pub mod network;
pub mod owner;
pub mod packets;
pub mod path;
pub mod run;
mod shape;
pub mod stress;

pub use clients::{ClientView, RunningClient};
pub use logs::split_timestamp;
pub use owner::{CleanupReport, LABEL, RunOwner};
pub use run::{
    RealPlatform, RunStart, faults_applied, healthy_link, is_hangup_ignored, run_plan,
    unless_interrupted, wait_for_pending,
};
