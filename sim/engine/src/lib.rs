//! A deterministic discrete-event simulator of hosts, networks and disks. Only this crate advances
//! virtual time.
//!
//! [`run`] takes a root task: an async function that adds hosts, starts processes on them and
//! injects faults through a [`Control`]. The whole simulation runs on one new thread, in an order
//! determined only by the seed.
//!
//! | module | contents |
//! |---|---|
//! | `engine`, `event_queue` | the event loop and its queue |
//! | `interpose` | virtual time and entropy through libc interposition |
//! | `assumptions` | what the engine assumes about tokio, mio and std, and the self-test that verifies it |
//! | `host` | a host's kernel, disk and process, and how its runtime is driven |
//! | `cpu`, `clock` | the CPU cost of polls; per-host clock skew |
//! | `alarm` | timers with a resolution below 1 ms |
//! | `control` | the API for controlling hosts and injecting faults |
//! | `kernel` | a host's TCP, UDP and neighbour table |
//! | `network` | links: delay, loss, reordering, rate limits, partitions |
//! | `contacts` | when each host last communicated with each other host |
//! | `transfers` | how much data each host sent to each other host |
//! | `driver`, `disk` | the simulated implementation of `squall-host` |
//! | `trace`, `log` | the event trace and process output |
//! | `observe` | network events as typed values |
//! | `tap` | withholds TCP data from a process, for failpoints |
//! | `failure`, `run`, `stall` | simulator errors, the entry point and its watchdog |
//!
//! Out of scope: services, manifests, scenarios and reports.
//!
//! # Simplified
//!
//! - TCP uses Reno with 256 KiB buffers, not CUBIC. Long transfers over slow links differ most.
//! - Emulators and Rust services have no memory limit. Only guests are OOM-killed.
//! - CPU time is the configured cost per poll, not the time that your code really takes.
//! - Disks have no volatile write cache, and the page cache never evicts pages.
//! - The wall clock starts in the same second for every seed, so a job that runs once a
//!   minute always runs at the same point in a scenario. Change the start time of a fault to make
//!   them overlap.

#[cfg(not(tokio_unstable))]
compile_error!(
    "build with `--cfg tokio_unstable`, so that tokio's `select!` follows the seed.
Put these lines into `.cargo/config.toml` next to your `Cargo.toml`:

[build]
rustflags = [\"--cfg\", \"tokio_unstable\"]
rustdocflags = [\"--cfg\", \"tokio_unstable\"]

If you have them, other flags override them. Cargo ignores `[build] rustflags` if the variable RUSTFLAGS is set, or if
a `[target.…]` section has `rustflags`, also in `~/.cargo/config.toml`. Add the flag there.
"
);

mod alarm;
mod assumptions;
mod clock;
mod contacts;
mod control;
mod cpu;
mod disk;
mod driver;
mod engine;
mod event_queue;
mod failure;
mod host;
mod interpose;
mod kernel;
mod log;
mod network;
pub mod observe;
mod run;
mod stall;
pub mod tap;
mod time;
mod trace;
mod transfers;

use std::io;

pub use alarm::sleep_precisely;
pub use contacts::Contacts;
pub use control::{Control, HostId, HostMount, HostSpec, HostStatus, JoinSpec, ProcessExit};
pub use engine::ROOT_HOST;
pub use failure::{SimulatorError, catch_panic, contain_panics};
pub use kernel::WrongPort;
pub use log::{LineObserver, LineStream, ProcessLine, ProcessObserver};
pub use run::{Config, SimulationOutcome, prepare, run};
pub use squall_fault::Link;
pub use squall_fault::SeededRandom;
pub use transfers::{Transfer, TransferKey, Transfers};

/// Returns the `io::Error` for an errno value.
fn errno(number: i32) -> io::Error {
    io::Error::from_raw_os_error(number)
}
