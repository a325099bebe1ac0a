//! Runs a scenario on any platform: starts the system and the clients, executes each step on time,
//! and checks the results.
//!
//! | module | contents |
//! |---|---|
//! | [`runner`] | the sequence of a run; start at [`Runner::run`] |
//! | [`platform`] | the traits that a platform implements: hosts, links, a control plane |
//! | [`journal`] | the events and log lines of a run |
//! | [`diagnosis`] | the log lines that explain why a system does not work |
//! | [`evidence`] | the output and network errors during a failed request or startup |
//! | `expectations` | the metrics and expectations of a phase |
//! | [`interceptor`] | the proxy that injects HTTP faults |
//! | `message` | parses SDK messages and operations |
//! | `junit` | parses the JUnit XML that commands write |
//! | `properties` | the results of properties |
//! | [`call_name`] | the names of the calls between containers |
//! | [`call_inventory`] | the distinct calls of a run, and the steps that make them fail |
//! | [`syscall_inventory`] | the distinct syncs, renames and removals of a run |
//! | [`event_counts`] | the events at which failpoints can fire, counted by class |
//! | `proxy_log` | attributes requests to databases from a proxy's log |
//! | `run` | run options and errors |
//!
//! Out of scope: the platforms, which are independent crates in `sim/platforms`, and the requests and
//! operations that `squall-workload` sends.

pub mod call_inventory;
pub mod call_name;
pub mod diagnosis;
pub mod event_counts;
pub mod evidence;
mod expectations;
pub mod interceptor;
pub mod journal;
mod junit;
mod message;
pub mod platform;
mod properties;
mod proxy_log;
mod run;
pub mod runner;
pub mod syscall_inventory;

pub use run::{RunError, RunOptions};
pub use runner::{ProgressListener, Runner};
