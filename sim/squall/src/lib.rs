//! Deterministic simulation tests for your own Rust service, with simulated packet loss, partitions,
//! delays and host failures. Every failure can be replayed from its seed.
//!
//! An existing service runs unchanged as a [`Guest`], with the other containers of its Compose file:
//!
//! ```no_run
//! use squall::invariant::SetInvariant;
//! use squall::{Guest, Method, Test};
//!
//! let mut test = Test::compose("docker-compose.yml");
//! test.program("api", Guest::new("target/debug/api")); // or `env!("CARGO_BIN_EXE_api")`
//! test.client("writer", "http://api/orders/${id}").method(Method::POST, "").operation("add", "${id}");
//! test.client("reader", "http://api/orders").rate(1).operation("read", "$[*]");
//! test.invariant(SetInvariant::default());
//! test.warm_start().each_call().run();
//! ```
//!
//! Code that gets its sockets from a [`Host`] can instead be linked into the test, which is faster:
//!
//! ```
//! use axum::{Router, routing::get};
//! use squall::fault::{all_links, kill, partition};
//! use squall::invariant::Recovers;
//! use squall::{Host, Shutdown, Test, secs};
//!
//! // The service. Its only dependency on Squall is that it gets its sockets from `host`.
//! async fn hello(host: Host, shutdown: Shutdown) -> std::io::Result<()> {
//!     let listener = host.net.listen(([0, 0, 0, 0], 80).into())?;
//!     let app = Router::new().route("/", get(async || "hello"));
//!     let stopped = async move { shutdown.requested().await };
//!     axum::serve(listener, app).with_graceful_shutdown(stopped).await
//! }
//!
//! // The body of a `#[test]`: kill one of three replicas, then partition all of them.
//! let mut test = Test::new("hello under faults");
//! test.service("api", hello).replicas(3);
//! test.client("load", "http://api/").rate(20).timeout(secs(2));
//! test.phase("healthy", secs(5)).success("100%");
//! test.phase("partitioned", secs(5)).success("< 50%");
//! test.phase("recovered", secs(10));
//! test.fault(kill("api-2").at(secs(1)).lasting(secs(2)));
//! test.fault(partition(all_links("api")).at(secs(5)).lasting(secs(4)));
//! test.invariant(Recovers { within: secs(5).into() });
//! test.seeds(0..5).run();
//! ```
//!
//! A failing test prints its checks, an explanation, the faults as code, and the replay
//! command: `SQUALL_SEED=3 cargo test …`. Set `SQUALL_SEEDS=0..1000` to run more seeds
//! without changing the source.
//!
//! | to define | use |
//! |---|---|
//! | the system | [`Test::service`], [`Test::image`]; or [`Test::compose`], [`Test::from_file`] and [`Test::program`] |
//! | the load | [`Test::client`] for HTTP load, [`Test::generate`] for checked operations, [`Test::workload`] for any code |
//! | the faults | [`Test::fault`] with the constructors in [`fault`]; or [`Test::each_call`] |
//! | the expectations | [`Test::phase`], [`Test::invariant`], [`Test::check`] |
//! | the seeds to run | [`Test::seeds`], [`Test::run`] |
//! | random faults and operations | `strategies`, for proptest (feature `proptest`) |
//! | the platform | `SQUALL_ON=docker` or `kubernetes`, with the feature of that name |
//!
//! Squall has emulators for images such as `nginx` and `postgres`. Each is a Cargo feature, so a
//! test builds only those that it uses. With the feature `cli`, a one-line `main` builds the
//! `squall` command with your programs included: `squall::cli().program("shop",
//! shop::load).main()`.
//!
//! # Before the first test
//!
//! A run is deterministic only if tokio's `select!` is seeded, which requires an unstable tokio
//! feature. Add this to `.cargo/config.toml` next to your `Cargo.toml`:
//!
//! ```toml
//! [build]
//! rustflags = ["--cfg", "tokio_unstable"]
//! rustdocflags = ["--cfg", "tokio_unstable"]
//! ```
//!
//! The book's page "Test a Rust service" has the complete setup. Squall runs only on Linux.
//!
//! | module | contents |
//! |---|---|
//! | `test` | the test builder, which is validated as a whole before anything starts |
//! | `service`, `client`, `phase` | builders for the parts of a test |
//! | [`fault`] | fault constructors |
//! | `workload` | clients written in Rust, and their return values |
//! | `generated`, `operation` | functions that perform the operations of a checker, and operations with a start time |
//! | `plan` | converts a test to a testbed |
//! | `program` | binaries and linked code that replace images |
//! | `calls` | runs a test once for each fault of each call |
//! | `images` | image lookup |
//! | `budget` | generated faults |
//! | `run` | runs a test for each seed |
//! | `real` | runs a test on Docker or Kubernetes |
//! | `cores` | shares the cores among the seeds of all tests |
//! | `shrink` | removes the faults and operations that a failure does not need |
//! | `output` | the files of a failure |
//! | `seeds` | selects the seeds from the test or the environment |
//! | [`failure`] | the failure report and replay command |
//!
//! Out of scope: a separate runner. Like a scenario file, a test becomes a
//! `squall_testbed::Testbed` and is run by the same code.
// This crate is a public API.
#![warn(missing_docs)]

mod budget;
mod calls;
mod client;
mod cores;
mod experiments;
pub mod failure;
pub mod fault;
mod finding;
mod generated;
mod images;
mod operation;
mod output;
mod phase;
mod plan;
mod program;
mod real;
mod run;
mod seeds;
mod service;
mod shrink;
#[cfg(feature = "proptest")]
pub mod strategies;
mod test;
mod workload;

use std::time::Duration;

pub use budget::{Budget, FaultSchedule, Faults};
pub use client::Client;
pub use failure::Failure;
pub use fault::Fault;
pub use generated::{Call, CallError, Generated};
pub use http::Method;
pub use operation::Operation;
pub use phase::Phase;
pub use program::ProgramSource;
pub use run::Run;
pub use serde_json::json;
pub use service::Service;
/// The built-in invariants. Implement [`invariant::InvariantCheck`] to add your own.
pub use squall_check as invariant;
pub use squall_check::Invariant;
pub use squall_check::verdict::{ExitRule, Recovery};
#[cfg(feature = "cli")]
pub use squall_cli::{Cli, cli};
pub use squall_guest::Guest;
pub use squall_host::{Diagnostic, Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
pub use squall_record::{self as record, RunRecord};
pub use squall_scenario::file::workload::Generator;
pub use test::Test;
pub use workload::Workload;

/// Shorthand for [`Duration::from_secs`].
pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Shorthand for [`Duration::from_millis`].
pub const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}
