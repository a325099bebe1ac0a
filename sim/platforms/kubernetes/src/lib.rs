//! Runs a scenario with its manifests on a real Kubernetes cluster.
//!
//! The runner, clients, expectations and record are the same as in the simulation. This crate
//! implements [`Platform`](squall_runner::platform::Platform) and
//! [`SystemUnderTest`](squall_runner::platform::SystemUnderTest) for Kubernetes.
//!
//! | module | contents |
//! |---|---|
//! | [`run()`] | one run, including setup and teardown |
//! | `preflight` | rejects unsupported steps before anything starts |
//! | `context` | selects the cluster |
//! | `pod_shell` | runs commands in a container |
//! | `objects` | adapts the manifests: labels and namespaces |
//! | `images` | loads local Docker images into the nodes |
//! | `storage` | rejects volumes that the run does not create |
//! | `claims` | provisions volumes if the cluster cannot |
//! | `platform` | clients, steps and pod watches |
//! | `wrapper` | the shell script that runs a command and reports its SDK messages |
//! | `pods` | pod status from the API server |
//! | `forward` | `kubectl port-forward` for clients that connect to `localhost` |
//! | `nodes` | access to pod processes, locally or through a helper pod on each node |
//! | `processes` | the local processes of pods and nodes |
//! | `cordon` | cordons and drains nodes, and lifts only the run's own cordons |
//! | `power` | power loss of nodes |
//! | `links` | faults on and between pods |
//! | [`clean`](mod@clean) | finds and removes labelled objects |
//!
//! Out of scope: disk and clock faults, because pods share both with their node.
// This crate runs outside the simulation and uses real sockets, processes and clocks.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod claims;
pub mod clean;
mod context;
mod cordon;
mod forward;
mod images;
mod links;
mod nodes;
mod objects;
mod platform;
mod pod_shell;
mod pods;
mod power;
mod preflight;
mod processes;
pub mod run;
mod storage;
mod wrapper;

pub use clean::clean;
pub use context::ClusterContext;
pub use run::{Error, check, run};
