//! A deterministic world of machines: the only crate that knows how simulated time passes.
//!
//! [`run`] takes a story: an async function that adds hosts, starts processes on them, and breaks them through a
//! [`Control`]. Everything happens on one new thread, in an order that only the seed decides.
//!
//! | module | idea |
//! |---|---|
//! | `engine`, `agenda` | the event loop, and what is due |
//! | `boundary` | virtual time and entropy at the libc boundary |
//! | `assumptions` | what the engine assumes about tokio, mio and std, and the self-test that verifies it |
//! | `host` | one machine: kernel, disk, process; how a runtime is driven |
//! | `cpu`, `clock` | what a poll costs; what time the machine thinks it is |
//! | `control` | what a story does to the world |
//! | `kernel` | a host's TCP, UDP and neighbour table |
//! | `network` | the links: delay, loss, disorder, bottlenecks, partitions |
//! | `uses` | when others last needed a host |
//! | `driver`, `disk` | the simulated side of `squall-host` |
//! | `trace`, `log` | what happened, and what processes said |
//! | `observe` | what happened on the network, as typed values |
//! | `broken`, `run` | how a testbed breaks, and the watchdog over a run |
//!
//! Deliberately absent: any knowledge of services, manifests, scenarios or reports.
//!
//! # Simplified
//!
//! - TCP has Reno's congestion control with buffers of 256 KiB, not CUBIC: long transfers over slow links differ most.
//! - Memory never runs out, so nothing is killed for it.
//! - Computing costs what a service's polls are said to cost, not what your code really needs.
//! - A disk never lies about a sync, and pages in memory are not evicted.
//! - The calendar begins in the first second of 2025 with every seed, so a job that runs once a minute comes at the same
//!   place of a story. Begin the fault at another time to see them meet.

#[cfg(not(tokio_unstable))]
compile_error!(
    "build with `--cfg tokio_unstable`, so that tokio's `select!` follows the seed.
Put these lines into `.cargo/config.toml` beside your `Cargo.toml`:

[build]
rustflags = [\"--cfg\", \"tokio_unstable\"]
rustdocflags = [\"--cfg\", \"tokio_unstable\"]
"
);
#[cfg(not(target_os = "linux"))]
compile_error!("Squall runs only on Linux");

mod agenda;
mod assumptions;
mod boundary;
mod broken;
mod clock;
mod control;
mod cpu;
mod disk;
mod driver;
mod engine;
mod host;
mod kernel;
mod log;
mod network;
pub mod observe;
mod run;
mod time;
mod trace;
mod uses;

use std::io;

pub use broken::{TestbedFailure, caught, own_panics};
pub use control::{Control, HostId, HostMount, HostSpec, JoinSpec, ProcessExit};
pub use kernel::WrongPort;
pub use log::{LineObserver, LineStream, ProcessLine};
pub use run::{Config, SimulationOutcome, prepare, run};
pub use squall_fault::Link;
pub use squall_fault::SeededRandom;
pub use uses::HostUse;

/// An error as the operating system tells it.
fn errno(number: i32) -> io::Error {
    io::Error::from_raw_os_error(number)
}
