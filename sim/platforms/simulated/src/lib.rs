//! The simulated platform: runs a scenario plan on `squall_engine`.
//!
//! | module | contents |
//! |---|---|
//! | `run` | configures the engine for a plan, and builds the record |
//! | `notes` | notes on wrong ports, unknown names, preemptions and TLS |
//! | `programs` | the program registry, including guests from the local machine |
//! | `package` | versions of locally installed programs |
//! | `platform` | hosts, links and DNS, on top of the engine's `Control` |
//! | `system` | the system under test on Compose |
//! | `kubernetes` | the system under test on Kubernetes |
//! | `kubernetes_api` | the HTTPS server of the Kubernetes API |
//! | `policy_net` | NetworkPolicies on the sockets of a host |
//! | `docker_api` | the HTTP server behind a mounted Docker socket |
//! | `pods` | the restart backoff for pod faults on Compose containers |
//! | `run_command` | workload commands, `exec` steps, and commands that a process spawns |
//! | `shell` | an interactive shell on a simulated host |
//! | `hooks` | what `squall-inspect` can observe in a run |
//! | `guests` | the stacks of guests at a breakpoint, a crash or a command timeout |
//! | `startup` | the startup times of services |
//! | `computation` | declared and undeclared long computations of guests |
//! | `fingerprint` | the inputs of a plan, for records and cache keys |
//! | `warm` | warm starts from cached files |
//! | `http` | interceptors for HTTP faults |
//! | `failpoints` | failpoints and event counts |
//! | `call_log` | the connections and calls between hosts, for observers |
//! | `calls` | the names of calls, and the failpoints on them |
//! | `guest_requests` | the HTTP requests of workloads, for the run record |
//! | `protocol` | parses HTTP start lines and DNS messages |
//! | `contacts` | which hosts communicated, for the run record |
//! | `host_table` | the names, addresses and running commands of hosts |
//! | `lookups` | failed DNS lookups |
//! | `trace_file` | the event trace as a file |
//!
//! DNS is served by a dedicated host outside the system. Every host has a route to it from the
//! standard name server address: 127.0.0.11 on Docker, or 10.43.0.10 on Kubernetes.

#[cfg(test)]
#[macro_use]
extern crate squall_test_harness;

mod call_log;
mod call_spans;
mod calls;
mod command_words;
mod computation;
mod contacts;
mod docker_api;
mod failpoints;
pub mod fingerprint;
mod guest_requests;
mod guests;
pub mod hooks;
mod host_table;
mod http;
mod kubernetes;
mod kubernetes_api;
mod lookups;
mod notes;
mod package;
mod platform;
mod pods;
mod policy_net;
mod programs;
pub mod protocol;
mod run;
mod run_command;
mod shell;
mod startup;
mod system;
mod trace_file;
mod warm;

#[cfg(test)]
test_main!();

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use squall_host::Host;
use squall_host::command::CommandOutput;

pub use programs::{programs, user_program, with_versions};
pub use run::{run, run_unmasked};
pub use shell::ShellSession;
pub use squall_guest::{
    GuestInputs, MountCache, become_root, check_sandbox, schema as settings_of_real_programs,
};

/// Runs a command in a container, with the container's environment.
pub type ContainerExec = for<'a> fn(
    &'a Host,
    &'a BTreeMap<String, String>,
    &'a [String],
) -> BoxFuture<'a, CommandOutput>;
