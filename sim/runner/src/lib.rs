//! Runs a scenario on any platform: starts the system and the clients, executes each step on time,
//! and checks the results.
//!
//! | module | contents |
//! |---|---|
//! | [`runner`] | the sequence of a run; start at [`Runner::run`] |
//! | [`platform`] | the traits that a platform implements: hosts, links, a control plane |
//! | [`client`] | the HTTP load client |
//! | [`recorder`] | the outcome of each request |
//! | [`journal`] | the events and log lines of a run |
//! | [`diagnosis`] | the log lines that explain why a system does not work |
//! | [`evidence`] | the output and network errors during a failed request or startup |
//! | `expectations` | the metrics and expectations of a phase |
//! | [`interceptor`] | the proxy that injects HTTP faults |
//! | `message` | parses SDK messages and operations |
//! | `junit` | parses the JUnit XML that commands write |
//! | `properties` | the results of properties |
//! | `calls` | HTTP response counts of workloads |
//! | [`call_name`] | the names of the calls between containers |
//! | [`call_inventory`] | the distinct calls of a run, and the steps that make them fail |
//! | [`syscall_inventory`] | the distinct syncs, renames and removals of a run |
//! | [`event_counts`] | the events at which failpoints can fire, counted by class |
//! | `examples` | example response bodies |
//! | `proxy_log` | attributes requests to databases from a proxy's log |
//! | `run` | run options and errors |
//!
//! Out of scope: the platforms themselves, which are independent crates in `sim/platforms`.

pub mod call_inventory;
pub mod call_name;
mod calls;
pub mod client;
pub mod diagnosis;
pub mod event_counts;
pub mod evidence;
mod examples;
mod expectations;
pub mod interceptor;
pub mod journal;
mod junit;
mod message;
pub mod platform;
mod properties;
mod proxy_log;
pub mod recorder;
mod run;
pub mod runner;
pub mod syscall_inventory;

pub use run::{RunError, RunOptions};
pub use runner::{ProgressListener, Runner};
